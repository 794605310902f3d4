# Runs programs, and code that may hang, in child processes.
package Cairn::Proxmox::Process;

use 5.036;

use Exporter qw(import);
use IO::Select;
use IPC::Open3  qw(open3);
use POSIX       qw(WNOHANG);
use Time::HiRes qw(CLOCK_MONOTONIC clock_gettime);

our @EXPORT_OK = qw(run within);

my @killed;    # children of within(), not yet reaped

# Returns the program's output and messages. Dies with them if the program fails.
sub run (@command) {
    my $pid = open3(my $input, my $output, undef, @command);
    close $input;
    my $text = do { local $/ = undef; <$output> // '' };
    waitpid $pid, 0;
    return $text if $? == 0;
    chomp $text;
    $text ||= "'@command' ended with the status $?";
    die "$text\n";
}

# A child that hangs must not keep the locks and pipes of its parent.
sub _detach_files ($keep) {
    my $null = POSIX::open('/dev/null', POSIX::O_RDWR);
    POSIX::dup2($null, $_) for grep { $_ != $keep } map { /(\d+)\z/ } glob '/proc/self/fd/*';
    return;
}

sub _answer ($pipe, $code) {
    local @SIG{qw(ALRM CHLD HUP INT QUIT TERM __DIE__)} = ('DEFAULT') x 7;
    POSIX::setpgid(0, 0);
    _detach_files(fileno $pipe);
    my $answer = eval { '+' . ($code->() // '') } // "-$@";
    utf8::encode($answer) if utf8::is_utf8($answer);
    return syswrite $pipe, $answer, POSIX::PIPE_BUF;    # arrives in one piece
}

# Calls $code in a child process, and returns its short text or dies with its error.
# After $seconds, kills the child and dies with $late. It does not wait for that child's end,
# because a process in a FUSE request can outlive SIGKILL.
sub within ($seconds, $late, $code) {
    @killed = grep { waitpid($_, WNOHANG) == 0 } @killed;
    pipe my $reader, my $writer or die "cannot make a pipe: $!\n";
    my $pid = fork // die "cannot start a process: $!\n";
    if ($pid == 0) {
        _answer($writer, $code);
        POSIX::_exit(0);
    }
    close $writer;

    my $deadline = clock_gettime(CLOCK_MONOTONIC) + $seconds;
    while ((my $rest = $deadline - clock_gettime(CLOCK_MONOTONIC)) > 0) {
        next if !IO::Select->new($reader)->can_read($rest);
        sysread $reader, my $answer, POSIX::PIPE_BUF;
        waitpid $pid, 0;    # a later SIGCHLD would interrupt a system call of the caller
        my ($sign, $text) = $answer =~ /\A([+-])(.*?)\n?\z/s or die "the process $pid was killed\n";
        return $text if $sign eq '+';
        die "$text\n";
    }
    kill 'KILL', -$pid, $pid;
    push @killed, $pid;
    die "$late\n";
}

1;
