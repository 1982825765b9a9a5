<?php
// Predis's pipelines, iterators, transactions and subscriptions.
require getenv('SHARDKV_APPS') . '/debian/usr/share/php/Predis/autoload.php';

function check($got, $want)
{
    if ($got !== $want) {
        throw new Exception('got ' . json_encode($got) . ', want ' . json_encode($want));
    }
}

function pipelines($client, $other)
{
    $keys = array_map(fn ($i) => "predis:item:$i", range(10, 29));
    foreach ([false, true] as $atomic) {
        $pipeline = $client->pipeline(['atomic' => $atomic]);
        foreach ($keys as $key) {
            $pipeline->incr($key);
        }
        check($pipeline->execute(), array_fill(0, 20, 1));
        $found = array_unique(iterator_to_array(new Predis\Collection\Iterator\Keyspace($other, 'predis:item:*')));
        sort($found);
        check($found, $keys);
        check($other->del($keys), 20);
    }
}

// The first attempt meets a conflict, so Predis runs the block again.
function transactions($client, $other)
{
    $options = ['cas' => true, 'watch' => 'predis:source', 'retry' => 1];
    $replies = $client->transaction($options, function ($tx) use ($other) {
        $amount = (int) $tx->get('predis:source');
        if ($amount === 0) {
            $other->set('predis:source', 5);
        }
        $tx->multi();
        $tx->decrby('predis:source', $amount)->incrby('predis:target', $amount);
    });
    check($replies, [0, 5]);
}

function subscriptions($client, $other)
{
    $loop = $other->pubSubLoop(['subscribe' => 'predis']);
    check($loop->current()->kind, 'subscribe');
    $client->publish('predis', 'hello');
    check($loop->current()->payload, 'hello');
}

foreach (['pipelines', 'transactions', 'subscriptions'] as $scenario) {
    $scenario(new Predis\Client(getenv('REDIS_URL')), new Predis\Client($argv[1]));
}
