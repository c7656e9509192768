<?php
// The part of the shop that both PHP scenarios share. frameworks_test.cc describes the protocol.
declare(strict_types=1);

function checkpoint(string $name): void
{
    echo "checkpoint: $name\n";
    await_file($name);
}

function await_file(string $name): void
{
    while (!file_exists(getenv('SHOP_FOLDER') . "/$name")) {
        usleep(20000);
    }
}

// One worker process, as in PHP-FPM: each request opens a session of its own. It stops at its first
// error. The session of a last read stays open, so that the test can look for pins.
function run_client(int $customer, callable $connect, array $reads, string $write, $output): void
{
    $lines = '';
    try {
        for ($n = 0; $n < (int) getenv('SHOP_REQUESTS'); $n++) {
            $turn = $n + $customer;
            $request = $turn % 10 === 0 ? $write : $reads[$turn % count($reads)];
            $lines .= "$customer.$n $request " . json_encode($request($connect(), $customer, $n)) . "\n";
        }
        $session = $connect();
        $reads[0]($session, $customer, 0);
    } catch (Exception $error) {
        $lines .= "$customer unexpected error: {$error->getMessage()}\n";
    }
    fwrite($output, $lines);
    fclose($output);
    await_file('idle');
}

// $connect returns a session that closes with its last reference. The rest are function names.
function run(callable $connect, string $set_up, array $reads, string $write): void
{
    $set_up($connect());
    foreach ($reads as $read) {
        $read($connect(), 1, 0);
    }
    checkpoint('ready');
    $outputs = [];
    for ($customer = 1; $customer <= (int) getenv('SHOP_CLIENTS'); $customer++) {
        [$outputs[], $output] = stream_socket_pair(STREAM_PF_UNIX, STREAM_SOCK_STREAM, 0);
        if (pcntl_fork() === 0) {
            run_client($customer, $connect, $reads, $write, $output);
            exit(0);
        }
        fclose($output);
    }
    foreach ($outputs as $output) {
        stream_set_timeout($output, 600);
        echo stream_get_contents($output);
    }
    checkpoint('idle');
    while (pcntl_wait($status) > 0) {
    }
}
