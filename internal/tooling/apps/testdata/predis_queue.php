<?php
// Usage: php predis_queue.php produce|work
require getenv('SHARDKV_APPS') . '/debian/usr/share/php/Predis/autoload.php';

function connect()
{
    $sentinels = array_map(fn ($addr) => "tcp://$addr", explode(',', getenv('SENTINELS')));
    return new Predis\Client($sentinels, ['replication' => 'sentinel', 'service' => 'mymaster', 'parameters' => ['read_write_timeout' => 2]]);
}

// Each job has a new client, as each web request has, and so begins at the first sentinel.
function produce()
{
    while ($job = (int) fgets(STDIN)) {
        try {
            connect()->lpush('predis', $job);
            echo "queued $job\n";
        } catch (Predis\PredisException $error) {
            echo 'error ', $error->getMessage(), "\nfailed $job\n";
        }
    }
}

function work()
{
    $client = connect();
    $client->getConnection()->setUpdateSentinels(true);
    while (true) {
        try {
            if ($popped = $client->brpop('predis', 1)) {
                echo "ran $popped[1]\n";
            }
        } catch (Predis\PredisException $error) {
            echo 'error ', $error->getMessage(), "\n";
        }
    }
}

connect()->ping();
echo "ready\n";
match ($argv[1]) {
    'produce' => produce(),
    'work' => work(),
};
