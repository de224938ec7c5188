# See TestFrozenNode_Slow: perl dbd_pg.pl DRIVER URL
use strict;
use warnings;
use DBI;
use DBD::Pg ':async';
use IO::Select;
$| = 1;

my ($user, $addresses, $parameters) = $ARGV[1] =~ m{//(\w+)@(.*)/walle\?(.*)};
my $dsn = join ';', 'dbi:Pg:dbname=walle', 'host=' . $addresses =~ s/:\d+//gr, 'port=' . $addresses =~ s/[\d.]+://gr, split /&/, $parameters;

sub open_connection { DBI->connect($dsn, $user, '', { RaiseError => 1, PrintError => 0 }) }

sub ask {
    my ($dbh) = @_;
    my $statement = $dbh->prepare('SHOW walle.node', { pg_async => PG_ASYNC });
    $statement->execute;
    until ($dbh->pg_ready) {
        next if IO::Select->new($dbh->{pg_socket})->can_read(5);
        open my $socket, '+<&', $dbh->{pg_socket} or die $!;
        shutdown $socket, 2;
    }
    $dbh->pg_result;
    return ($statement->fetchrow_array)[0];
}

my $dbh = open_connection();
print ask($dbh), "\n";
<STDIN>;
unless (eval { ask($dbh) }) {
    $dbh->disconnect;
    print "gave up\n";
}
print ask(open_connection()), "\n";
