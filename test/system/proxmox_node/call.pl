#!/usr/bin/perl -T
# usage: call.pl FUNCTION JSON-ARGUMENTS
# Calls a function of PVE::Storage as qm and pct do, and prints its results as JSON.
use 5.036;

use JSON::PP qw(decode_json encode_json);
use PVE::RPCEnvironment;
use PVE::Storage;

local $ENV{PATH} = '/usr/sbin:/usr/bin';
PVE::RPCEnvironment->setup_default_cli_env;
my ($function, $arguments) = @ARGV;

# Like the API of Proxmox VE, it passes untainted values.
my @values = map { defined && !ref && /(.*)/s ? $1 : $_ } decode_json($arguments)->@*;
say encode_json([PVE::Storage->can($function)->(PVE::Storage::config(), @values)]);
