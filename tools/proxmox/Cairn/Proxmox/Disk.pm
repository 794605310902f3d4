# A guest's disk: a sparse file on a mount, with its snapshots. Uses no code of Proxmox VE.
# Each change is durable when its method returns. A killed method leaves the old disk or the whole new one.
package Cairn::Proxmox::Disk;

use 5.036;

use Fcntl          qw(F_GETLK F_UNLCK F_WRLCK O_DIRECTORY O_RDONLY O_WRONLY SEEK_SET);
use File::Basename qw(basename dirname);
use File::Path     qw(make_path);
use IO::Handle;
use List::Util qw(min);
use POSIX      ();

use Cairn::Proxmox::Process qw(run);

# .snap also lists the snapshots of the directories above, which an administrator names.
my $PREFIX     = 'proxmox.';
my $HOLE_BYTES = 64 << 10;

# Perl has no names for these.
my ($O_TMPFILE, $AT_FDCWD, $AT_SYMLINK_FOLLOW) = (0x400000 | O_DIRECTORY, -100, 0x400);
my %SYSCALLS = (
    x86_64  => { linkat => 265, copy_file_range => 326 },
    aarch64 => { linkat => 37,  copy_file_range => 285 },
);
my $SYSCALL = $SYSCALLS{ (POSIX::uname())[4] } // die "Cairn needs x86-64 or arm64\n";

# The file need not exist. @options are given to cairn(1), for example --key FILE.
sub new ($class, $path, @options) {
    return bless { directory => dirname($path), name => basename($path), options => \@options }, $class;
}

# The path of the disk, or of its read-only snapshot.
sub path ($self, $snapshot = undef) {
    return "$self->{directory}/$self->{name}" if !length $snapshot;
    return "$self->{directory}/.snap/" . _stored_name($snapshot) . "/$self->{name}";
}

sub _stored_name ($snapshot) {
    my ($name) = $snapshot =~ /\A([\w.-]+)\z/a
      or die "'$snapshot' is no name for a snapshot; use letters, digits, '_', '.' and '-'\n";
    return $PREFIX . $name;
}

sub _rollback_path ($self) {
    return "$self->{directory}/.$self->{name}.rollback";
}

# Calls $fill with a new file without a name, and then links it as $path. Fails if $path exists.
sub _publish ($path, $fill) {
    my $directory = dirname($path);
    die "the disk $path exists already; choose another name\n" if -e $path;
    make_path($directory);
    sysopen my $file, $directory, $O_TMPFILE | O_WRONLY, oct 640 or die "cannot create $path: $!\n";
    $fill->($file);
    $file->sync or die "cannot store $path: $!\n";
    make_path($directory);    # it is removed with the guest's last disk
    my $unnamed = '/proc/self/fd/' . fileno $file;
    syscall($SYSCALL->{linkat}, $AT_FDCWD, $unnamed, $AT_FDCWD, $path, $AT_SYMLINK_FOLLOW) == 0
      or die "cannot create $path: $!\n";
    close $file or die "cannot store $path: $!\n";
    return;
}

# cp(1) would copy extent by extent, and Cairn does not share small ranges.
sub _share_blocks ($source, $to) {
    sysopen my $from, $source, O_RDONLY or die "cannot open $source: $!\n";
    my $rest = (stat $from)[7] // die "cannot read $source: $!\n";
    while ($rest > 0) {
        my $copied = syscall $SYSCALL->{copy_file_range}, fileno $from, 0, fileno $to, 0, $rest, 0;
        next if $copied < 0 && $!{EINTR};
        die "cannot copy $source: " . ($copied < 0 ? $! : 'it has shrunk') . "\n" if $copied <= 0;
        $rest -= $copied;
    }
    return;
}

sub _set_size ($self, $file, $bytes) {
    truncate $file, $bytes or die 'cannot give ' . $self->path . " a size of $bytes bytes: $!\n";
    return;
}

sub create ($self, $bytes) {
    return _publish($self->path, sub ($file) { $self->_set_size($file, $bytes) });
}

# Requires: no program writes to the file $source.
sub create_as_clone ($self, $source) {
    return _publish($self->path, sub ($file) { _share_blocks($source, $file) });
}

# Reads exactly $bytes. Zeros become holes.
sub create_from_stream ($self, $stream, $bytes) {
    my $path = $self->path;
    my $fill = sub ($file) {
        $self->_set_size($file, $bytes);
        binmode $_ for $stream, $file;
        for (my $at = 0; $at < $bytes; $at += $HOLE_BYTES) {
            my $wanted = min($HOLE_BYTES, $bytes - $at);
            my $got    = read($stream, my $data, $wanted) // die "cannot read the stream for $path: $!\n";
            die "the stream for $path ends after ${\ ($at + $got)} of $bytes bytes; send it again\n" if $got < $wanted;
            next if $data eq "\0" x $got;
            sysseek $file, $at, SEEK_SET;
            while (length $data) {
                my $written = syswrite($file, $data) // die "cannot write $path: $!\n";
                substr $data, 0, $written, '';
            }
        }
    };
    return _publish($path, $fill);
}

# Unlike -e, does not take a failed mount for a missing file.
sub _exists ($path) {
    return 1 if -e $path;
    return 0 if $!{ENOENT};
    die "cannot look up $path: $!\n";
}

sub snapshots ($self) {
    return if !_exists($self->{directory});
    opendir my $list, "$self->{directory}/.snap" or die "cannot list $self->{directory}/.snap: $!\n";
    return grep { _exists($self->path($_)) } map { /\A\Q$PREFIX\E([\w.-]+)\z/a } sort readdir $list;
}

sub _snapshot_command ($self, $verb, @snapshots) {
    print {*STDERR} grep { /\Acairn:/ } split /^/,
      run('cairn', 'snapshot', $verb, $self->{options}->@*, $self->path, map { _stored_name($_) } @snapshots);
    return;
}

sub take_snapshot ($self, $snapshot) {
    return $self->_snapshot_command('create', $snapshot);
}

# A missing snapshot is no error, so that an interrupted removal can be repeated.
sub remove_snapshot ($self, $snapshot) {
    $self->_snapshot_command('rm', $snapshot) if _exists($self->path($snapshot));
    return;
}

# The QEMU of Proxmox VE takes no locks, but the mount option openlocks takes one for it. All mounts see that lock.
sub _is_locked ($self) {
    my $path = $self->path;
    return 0 if !_exists($path);
    sysopen my $file, $path, O_RDONLY or die "cannot open $path: $!\n";
    my $lock = pack 's x30', F_WRLCK;    # struct flock, for the whole file
    fcntl $file, F_GETLK, $lock or die "cannot test the locks of $path: $!\n";
    return unpack('s', $lock) != F_UNLCK;
}

sub check_has_snapshot ($self, $snapshot) {
    die 'the disk ' . $self->path . " has no snapshot '$snapshot'; see: cairn snapshot ls\n"
      if !_exists($self->path($snapshot));
    return;
}

# Replaces the file. All snapshots stay, because they belong to its path.
sub roll_back ($self, $snapshot) {
    my ($path, $next) = ($self->path, $self->_rollback_path);
    $self->check_has_snapshot($snapshot);
    unlink $next;
    _publish($next, sub ($file) { _share_blocks($self->path($snapshot), $file) });
    if ($self->_is_locked) {
        unlink $next;
        die "the disk $path is in use; stop the program that this command shows: cairn client files $path\n";
    }
    rename $next, $path or die "cannot replace $path: $!\n";
    return;
}

# Call it before a rename. Snapshots would stay behind, and pass to the next disk with this name.
sub prepare_rename ($self) {
    my @snapshots = $self->snapshots;
    die 'the disk ' . $self->path . " has snapshots (@snapshots); remove them first, or clone the disk\n" if @snapshots;
    unlink $self->_rollback_path;
    return;
}

# Removes all but the file itself. If a snapshot is locked, fails and removes nothing.
sub prepare_removal ($self) {
    my @snapshots = $self->snapshots;
    $self->_snapshot_command('rm', @snapshots) if @snapshots;
    unlink $self->_rollback_path;
    return;
}

1;
