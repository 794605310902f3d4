# The mount of one storage on this node, as a unit of systemd. Uses no code of Proxmox VE.
# Methods that use the cluster wait while it is down, so call them through Process::within().
package Cairn::Proxmox::Mount;

use 5.036;

use Fcntl      qw(LOCK_EX O_CREAT O_TRUNC O_WRONLY);
use JSON::PP   qw(decode_json);
use List::Util qw(any first);

use Cairn::Proxmox::Process qw(run);

my $STATE = '/run/cairn-proxmox';
my $UNITS = '/run/systemd/system';

# Fields: name, path, servers (a list of HOST:PORT), key (a file that may be missing); optional: subdir, pool, options.
sub new ($class, %fields) {
    return bless \%fields, $class;
}

sub _read ($path) {
    open my $file, '<', $path or return '';
    my $text = do { local $/ = undef; <$file> };
    close $file;
    return $text // '';
}

# Returns true if the file has changed.
sub _update ($path, $text, $mode) {
    return 0 if _read($path) eq $text;
    sysopen my $file, "$path.new", O_WRONLY | O_CREAT | O_TRUNC, $mode or die "cannot create $path.new: $!\n";
    print {$file} $text;
    close $file or die "cannot write $path.new: $!\n";
    rename "$path.new", $path or die "cannot replace $path: $!\n";
    return 1;
}

sub _state ($self, $kind) {
    return "$STATE/$self->{name}.$kind";
}

sub source ($self) {
    return join(',', $self->{servers}->@*) . ':' . ($self->{subdir} // '/');
}

# As systemd-escape --path names it.
sub _unit ($self) {
    return substr($self->{path}, 1) =~ s/(-|\A[.])/sprintf '\x%02x', ord $1/ger =~ tr{/}{-}r . '.mount';
}

# For cairn(1).
sub key_options ($self) {
    return -e $self->{key} ? ('--key', $self->{key}) : ();
}

# Dies if another filesystem is mounted there. That may be a removed storage with the same name.
sub _is_mounted ($self) {
    my $entry = first { $_->[1] eq $self->{path} } map { [split] } reverse split /\n/, _read('/proc/self/mounts');
    return 0 if !$entry;
    my ($source, undef, $type) = @$entry;
    my ($servers, $subdir) = split m{:(?=/)}, $source, 2;
    my %ours = map { $_ => 1 } $self->{servers}->@*;
    return 1
      if $type eq 'fuse.cairn' && ($subdir // '/') eq ($self->{subdir} // '/') && any { $ours{$_} } split /,/, $servers;
    die "$self->{path} is a mount of $source, not of ${\ $self->source}; stop its guests, and unmount it\n";
}

sub _unit_text ($self) {
    my @key     = -e $self->{key} ? 'key=' . $self->_state('key') : ();
    my $options = join ',', qw(_netdev nodev nosuid openlocks relock), @key, $self->{options} // ();
    return <<~"END" =~ s/%/%%/gr;
        [Unit]
        Description=Cairn storage $self->{name} of Proxmox VE
        Documentation=man:cairn-proxmox(7)
        Before=pve-guests.service pve-ha-lrm.service
        StartLimitIntervalSec=0
        CollectMode=inactive-or-failed

        [Mount]
        What=${\ $self->source}
        Where=$self->{path}
        Type=cairn
        Options=$options
        LazyUnmount=yes
        StandardError=truncate:${\ $self->_state('error')}
        END
}

sub _start ($self) {
    my $unit = $self->_unit;

    # The copy in $STATE is the text that systemd has loaded. So a killed reload is repeated.
    my $text = $self->_unit_text;
    if (_update("$UNITS/$unit", $text, oct 644) || _read($self->_state('unit')) ne $text) {
        run('systemctl', 'daemon-reload');
        _update($self->_state('unit'), $text, oct 644);
    }
    return if eval { run('systemctl', 'start', $unit); 1 } && $self->_is_mounted;
    my $reason = _read($self->_state('error')) || $@ || "see: systemctl status '$unit'";
    chomp $reason;
    die "cannot mount ${\ $self->source}: $reason\n";
}

# Total and free bytes. The kernel never answers this from its cache.
sub _statfs ($self) {
    local $ENV{LC_ALL} = 'C';
    my ($unit, $total, $free) = split ' ', run('stat', '--file-system', '--format=%S %b %a', $self->{path});
    return ($total * $unit, $free * $unit);
}

# Only a mount whose process has ended counts as dead. A slow one still has the buffered writes of its guests.
sub _is_dead ($self) {
    return 0 if eval { $self->_statfs; 1 };
    return 1 if $@ =~ /Transport endpoint is not connected|connection abort/;
    chomp(my $reason = $@);
    die "$reason; if the key was revoked, set a new one, and run: umount -l $self->{path}\n";
}

# Mounts the storage, or replaces a dead mount. The cluster has answered when it returns.
sub activate ($self) {
    mkdir $STATE, oct 700;
    sysopen my $lock, $self->_state('lock'), O_WRONLY | O_CREAT or die "cannot create a file in $STATE: $!\n";
    flock $lock, LOCK_EX or die "cannot lock a file in $STATE: $!\n";
    my $mounted = $self->_is_mounted;

    # A mount reads its key again and again. With a copy, guests do not stall when /etc/pve does.
    my $key = _read($self->{key});
    _update($self->_state('key'), $key, oct 600) if length $key;

    return if $mounted && !$self->_is_dead;
    run('systemctl', 'stop', $self->_unit) if $mounted;
    return $self->_start;
}

# Programs keep their open files, and the mount's process ends after them.
sub deactivate ($self) {
    my $unit = $self->_unit;
    return if !-e "$UNITS/$unit";
    $self->_is_mounted;    # dies if the mount is not ours
    run('systemctl', 'stop', $unit);
    unlink "$UNITS/$unit", map { $self->_state($_) } qw(key unit error);
    return;
}

sub _cairn ($self, @words) {
    return run('cairn', @words, $self->key_options);
}

# Gives the storage's pool to its root, and to those of @directories that exist.
sub apply_pool ($self, @directories) {
    my $pool = $self->{pool} // return;
    return if decode_json($self->_cairn('layout', 'get', '--json', $self->{path}))->{pool} eq $pool;
    $self->_cairn('layout', 'set', "--pool=$pool", $_) for grep { -d } @directories, $self->{path};
    return;
}

# Total and free bytes.
sub space ($self) {
    die "$self->{path} is not mounted\n" if !$self->_is_mounted;
    return $self->_statfs;
}

1;
