# The storage type "cairn" of Proxmox VE; see cairn-proxmox(7).
# Newer releases append arguments to these methods, so each signature ends with "@".
# PVE::Storage loads this module after its own plugins; a "use" of either would be circular.
package PVE::Storage::Custom::CairnPlugin;

use 5.036;

use parent 'PVE::Storage::Plugin';

use File::Path qw(make_path);
use List::Util qw(any min uniq);
use POSIX      qw(ceil);
use PVE::Tools;

use Cairn::Proxmox::Disk;
use Cairn::Proxmox::Mount;
use Cairn::Proxmox::Process qw(within);

my $NEWEST_API       = 17;
my $DEFAULT_PORT     = 7700;
my $PATIENCE_SECONDS = 5;
my $KEYS             = '/etc/pve/priv/storage';
my @CONTENT          = qw(images rootdir iso vztmpl backup snippets import);

# From API version 17 on, the disks of guests have these types instead of "images".
my %IS_DISK = map { $_ => 1 } qw(images vm-vol vm-state ct-vol);

# ---- Settings ----

# Proxmox VE refuses a higher version than its own, and warns of a lower one.
sub api (@) { return min($NEWEST_API, PVE::Storage->APIVER) }

sub type (@) { return 'cairn' }

sub plugindata (@) {
    return {
        content => [+{ map { $_ => 1 } @CONTENT }, +{ map { $_ => 1 } qw(images rootdir iso vztmpl backup) }],
        format  => [{ raw => 1 }, 'raw'],
        'sensitive-properties' => { keyring => 1 },
    };
}

# All plugins share one set of properties. The others in options() belong to built-in plugins.
sub properties (@) {
    my %servers = (type => 'string', format => 'pve-storage-portal-dns-list');
    return { 'cairn-servers' => { %servers, description => 'Further metadata servers of Cairn, as HOST[:PORT].' } };
}

sub options (@) {
    my @fixed = qw(path shared subdir);
    my @free  = qw(bwlimit cairn-servers content disable format keyring max-protected-backups nodes options pool port
      prune-backups);
    return { server => {}, (map { $_ => { optional => 1, fixed => 1 } } @fixed), map { $_ => { optional => 1 } } @free };
}

sub check_config ($class, $storage, $config, $is_whole, @rest) {
    if ($is_whole) {
        $config->{path} //= "/mnt/pve/$storage";
        $config->{shared} = 1;
    }
    delete $config->{subdir} if ($config->{subdir} // '') eq '/';
    for my $option (grep { defined $config->{$_} } qw(path subdir)) {
        $config->{$option} =~ s{/+\z}{};
        die "the $option '$config->{$option}' must be an absolute path of letters, digits, '_', '.' and '-'\n"
          if $config->{$option} !~ m{\A(?:/\w[\w.-]*)+\z}a;
    }
    return $class->SUPER::check_config($storage, $config, $is_whole, @rest);
}

sub _key_path ($storage) { return "$KEYS/$storage.cairn-key" }

sub _store_key ($storage, $key) {
    return unlink _key_path($storage) if !defined $key;
    die "--keyring is no key of Cairn; give a file from: cairn key create NAME FILE --role admin\n"
      if $key !~ /^\W*cairn\w+:/am;
    make_path($KEYS);
    return PVE::Tools::file_set_contents(_key_path($storage), $key, oct 600);
}

sub _check_pool ($pool, $subdir) {
    die "--pool needs a storage with --subdir, or it would change the pool of the whole filesystem\n"
      if defined $pool && !defined $subdir;
    return;
}

sub on_add_hook ($class, $storage, $config, %secrets) {
    _check_pool($config->@{qw(pool subdir)});
    _store_key($storage, $secrets{keyring});
    return;
}

sub on_update_hook ($class, $storage, $changes, %secrets) {
    _check_pool($changes->{pool}, PVE::Storage::config()->{ids}{$storage}{subdir});
    _store_key($storage, $secrets{keyring}) if exists $secrets{keyring};
    return;
}

# Also called when "pvesm add" has failed.
sub on_delete_hook ($class, $storage, $config, @) {
    eval { $class->deactivate_storage($storage, $config); 1 } or print {*STDERR} $@;
    _store_key($storage, undef);
    return;
}

# ---- The mount ----

sub _endpoint ($address, $default_port) {
    my ($host, $port) = PVE::Tools::parse_host_and_port($address) or die "'$address' is not HOST or HOST:PORT\n";
    return ($host =~ /:/ ? "[$host]" : $host) . ':' . ($port // $default_port);
}

sub _mount ($storage, $config) {
    my @addresses = ($config->{server}, PVE::Tools::split_list($config->{'cairn-servers'}));
    return Cairn::Proxmox::Mount->new(
        name    => $storage,
        servers => [uniq map { _endpoint($_, $config->{port} // $DEFAULT_PORT) } @addresses],
        key     => _key_path($storage),
        map { $_ => $config->{$_} } qw(path subdir pool options),
    );
}

# pvestatd asks all storages in turn, so one that hangs would hide the state of the whole node.
sub _with_mount ($storage, $config, $code) {
    my $mount = _mount($storage, $config);
    my $late  = $mount->source . " has not answered in $PATIENCE_SECONDS s; check the address, and run: cairn status";
    my $text  = eval { within($PATIENCE_SECONDS, $late, sub { $code->($mount) }) };
    return $text if defined $text;
    chomp(my $reason = $@);
    die "storage '$storage': $reason\n";
}

sub activate_storage ($class, $storage, $config, @) {
    my $activate = sub ($mount) {
        $mount->activate;
        $mount->apply_pool(map { $class->get_subdir($config, $_) } @CONTENT);
        $class->SUPER::activate_storage($storage, $config, {});
        return;
    };
    _with_mount($storage, $config, $activate);
    return 1;
}

sub deactivate_storage ($class, $storage, $config, @) {
    _with_mount($storage, $config, sub ($mount) { $mount->deactivate });
    return 1;
}

sub status ($class, $storage, $config, @) {
    my ($total, $free) = split ' ', _with_mount($storage, $config, sub ($mount) { join ' ', $mount->space });
    return ($total, $free, $total - $free, 1);
}

# ---- Disks ----

sub _parse ($class, $volume) {
    my %parts;
    @parts{qw(content name guest base base_guest is_base format)} = $class->parse_volname($volume);
    $parts{is_disk} = $IS_DISK{ $parts{content} };
    return \%parts;
}

# Proxmox VE does not activate the storage before each call.
sub _disk ($class, $storage, $config, $volume) {
    die "$storage:$volume is not the disk of a guest\n" if !$class->_parse($volume)->{is_disk};
    $class->activate_storage($storage, $config);
    my $path = $class->filesystem_path($config, $volume);
    return Cairn::Proxmox::Disk->new($path, _mount($storage, $config)->key_options);
}

sub _unused_volume ($class, $storage, $config, $guest, $format) {
    return "$guest/" . $class->find_free_diskname($storage, $config, $guest, $format, 1);
}

sub filesystem_path ($class, $config, $volume, $snapshot = undef, @) {
    my ($path, $guest, $content) = $class->SUPER::filesystem_path($config, $volume);
    $path = Cairn::Proxmox::Disk->new($path)->path($snapshot) if $IS_DISK{$content};
    return wantarray ? ($path, $guest, $content) : $path;
}

# Proxmox VE asks for qcow2 (cloud-init) and vmdk (OVA files) on any storage with a path.
sub alloc_image ($class, $storage, $config, $guest, $format, $name, $kib, @) {
    die "storage '$storage' keeps containers in images; give a size above 0\n" if $format eq 'subvol';
    return $class->SUPER::alloc_image($storage, $config, $guest, $format, $name, $kib) if $format ne 'raw';
    die "'$name' is no name for a raw disk; use one like vm-$guest-disk-0.raw\n"
      if $name && $name !~ m{\A\w[^/\s]*[.]raw\z};
    my $volume = $name ? "$guest/$name" : $class->_unused_volume($storage, $config, $guest, $format);
    $class->_disk($storage, $config, $volume)->create(ceil($kib * 2) * 512);
    return $volume;
}

sub _entries ($directory, $pattern) {
    my $list;
    return map { /\A($pattern)\z/ } sort readdir $list if opendir $list, $directory;
    return if $!{ENOENT};
    die "cannot list $directory: $!\n";
}

# The inherited method starts qemu-img for each raw disk, and omits the other formats.
sub list_images ($class, $storage, $config, $only_guest = undef, $only_ids = undef, @) {
    my $images = $class->get_subdir($config, 'images');
    my @disks;
    for my $guest (defined $only_guest && !$only_ids ? $only_guest : _entries($images, qr/\d+/)) {
        for my $name (_entries("$images/$guest", qr/\w\S*[.](?:raw|qcow2|vmdk)/)) {
            my $id = "$storage:$guest/$name";
            next if $only_ids && !any { $_ eq $id } @$only_ids;
            my %disk = (volid => $id, vmid => $guest);

            # A damaged image is still listed, so that it can be removed and its name stays taken.
            my $facts = eval { [$class->volume_size_info($config, $storage, "$guest/$name")] };
            @disk{qw(size format used parent ctime)} = $facts ? @$facts : (0, $name =~ /(\w+)\z/);
            push @disks, \%disk if defined $disk{size};
        }
    }
    return \@disks;
}

sub volume_size_info ($class, $config, $storage, $volume, @rest) {
    return $class->SUPER::volume_size_info($config, $storage, $volume, @rest) if $volume !~ /[.]raw\z/;
    my ($size, $changed, $blocks) = (stat $class->filesystem_path($config, $volume))[7, 10, 12] or return;
    return wantarray ? ($size, 'raw', $blocks * 512, undef, $changed) : $size;
}

sub free_image ($class, $storage, $config, $volume, @rest) {
    $class->_disk($storage, $config, $volume)->prepare_removal if $class->_parse($volume)->{is_disk};
    return $class->SUPER::free_image($storage, $config, $volume, @rest);
}

sub rename_volume ($class, $config, $storage, $volume, $guest, @rest) {
    $class->_disk($storage, $config, $volume)->prepare_rename;
    return $class->SUPER::rename_volume($config, $storage, $volume, $guest // $class->_parse($volume)->{guest}, @rest);
}

sub create_base ($class, $storage, $config, $volume, @rest) {
    $class->_disk($storage, $config, $volume)->prepare_rename;
    return $class->SUPER::create_base($storage, $config, $volume, @rest);
}

# The clone does not depend on its source, so its name does not refer to it.
sub clone_image ($class, $config, $storage, $volume, $guest, $snapshot = undef, @) {
    die "$storage:$volume can change while it is cloned; clone a snapshot or a template\n"
      if !$class->volume_has_feature($config, 'clone', $storage, $volume, $snapshot);
    my $source = $class->filesystem_path($config, $volume, $snapshot);
    my $clone  = $class->_unused_volume($storage, $config, $guest, $class->_parse($volume)->{format});
    $class->_disk($storage, $config, $clone)->create_as_clone($source);
    return $clone;
}

# The inherited method accepts a stream that is cut off, and does not sync the disk.
sub volume_import ($class, @arguments) {
    my ($config, $storage, $stream, $volume, $format, undef, $base, $with_snapshots, $may_rename) = @arguments;
    $class->activate_storage($storage, $config);
    my $parts = $class->_parse($volume);
    return $class->SUPER::volume_import(@arguments) if !$parts->{is_disk} || $parts->{format} ne 'raw';
    die "$storage:$volume needs a full stream without snapshots, in the format raw+size\n"
      if $format ne 'raw+size' || $with_snapshots || defined $base;
    $volume = "$parts->{guest}/$parts->{name}";
    $volume = $class->_unused_volume($storage, $config, $parts->{guest}, 'raw')
      if $may_rename && -e $class->filesystem_path($config, $volume);
    my ($bytes) = PVE::Storage::Plugin::read_common_header($stream) =~ /(\d+)/;
    $class->_disk($storage, $config, $volume)->create_from_stream($stream, $bytes);
    return "$storage:$volume";
}

sub volume_has_feature ($class, $config, $feature, $storage, $volume, $snapshot = undef, @) {
    my $parts = $class->_parse($volume);
    return $feature eq 'copy' ? 1 : 0 if !$parts->{is_disk};
    return 1 if $feature eq 'copy' && $volume =~ /-cloudinit[.]/;    # a clone generates its own
    return 0 if $parts->{format} ne 'raw' && ($snapshot || $feature eq 'snapshot');
    my @features =
        $snapshot         ? qw(clone copy snapshot)
      : $parts->{is_base} ? qw(clone copy sparseinit)
      :                     qw(copy rename snapshot sparseinit template);
    return scalar grep { $_ eq $feature } @features;
}

# ---- Snapshots ----

sub volume_qemu_snapshot_method (@) { return 'storage' }

# A backup mounts a container's snapshot without replaying its journal.
sub volume_snapshot_needs_fsfreeze (@) { return 1 }

sub volume_snapshot ($class, $config, $storage, $volume, $snapshot, @) {
    return $class->_disk($storage, $config, $volume)->take_snapshot($snapshot);
}

sub volume_snapshot_delete ($class, $config, $storage, $volume, $snapshot, @) {
    return $class->_disk($storage, $config, $volume)->remove_snapshot($snapshot);
}

sub volume_rollback_is_possible ($class, $config, $storage, $volume, $snapshot, @) {
    $class->_disk($storage, $config, $volume)->check_has_snapshot($snapshot);
    return 1;
}

sub volume_snapshot_rollback ($class, $config, $storage, $volume, $snapshot, @) {
    return $class->_disk($storage, $config, $volume)->roll_back($snapshot);
}

# ---- Notes and protection of backups, and OVA files: as in a storage of the type "dir" ----

sub get_volume_attribute    ($class, @rest) { return PVE::Storage::DirPlugin->get_volume_attribute(@rest) }
sub update_volume_attribute ($class, @rest) { return PVE::Storage::DirPlugin->update_volume_attribute(@rest) }
sub get_import_metadata     ($class, @rest) { return PVE::Storage::DirPlugin->get_import_metadata(@rest) }

1;
