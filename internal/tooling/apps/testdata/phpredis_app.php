<?php
// Usage: php phpredis_app.php produce|work, by Sentinel; or php phpredis_app.php scenario SECOND_URL
require 'expect.php';

function master(): Redis
{
    foreach (explode(',', getenv('SENTINELS')) as $addr) {
        [$host, $port] = explode(':', $addr);
        try {
            $sentinel = new RedisSentinel(['host' => $host, 'port' => (int) $port, 'connectTimeout' => 0.5, 'readTimeout' => 0.5]);
            if ($master = $sentinel->getMasterAddrByName('mymaster')) {
                return new Redis(['host' => $master[0], 'port' => (int) $master[1], 'connectTimeout' => 1, 'readTimeout' => 2]);
            }
        } catch (RedisException) {
            continue;
        }
    }
    throw new RedisException('no sentinel names a master');
}

// Each job has a new client, as each web request has.
function produce()
{
    while ($job = (int) fgets(STDIN)) {
        try {
            echo master()->lPush('phpredis', $job) ? "queued $job\n" : "failed $job\n";
        } catch (RedisException $error) {
            echo 'error ', $error->getMessage(), "\nfailed $job\n";
        }
    }
}

function work()
{
    while (true) {
        try {
            if ($popped = master()->brPop('phpredis', 1)) {
                echo "ran $popped[1]\n";
            }
        } catch (RedisException $error) {
            echo 'error ', $error->getMessage(), "\n";
            usleep(100_000);
        }
    }
}

function connect(string $url): Redis
{
    $client = new Redis();
    $client->pconnect(parse_url($url, PHP_URL_HOST), parse_url($url, PHP_URL_PORT));
    return $client;
}

function scenario(string ...$urls)
{
    ini_set('session.save_handler', 'redis');
    ini_set('redis.session.locking_enabled', '1');
    foreach ($urls as $url) {
        session_save_path(str_replace('redis:', 'tcp:', $url));
        session_id('visitor');
        session_start();
        $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
        session_write_close();
    }
    expect($_SESSION['visits'], 2);

    [$first, $second] = array_map(connect(...), $urls);
    expect($first->pipeline()->set('php:a', 1)->hSet('php:b', 'field', 2)->exec(), [true, 1]);
    expect($second->multi()->incr('php:a')->hGetAll('php:b')->exec(), [2, ['field' => '2']]);
    $first->watch('php:a');
    $second->incr('php:a');
    expect($first->multi()->del('php:a')->exec(), false);
    expect($first->get('php:a'), '3');
}

if ($argv[1] === 'scenario') {
    scenario(getenv('REDIS_URL'), $argv[2]);
    exit;
}
echo "ready\n";
match ($argv[1]) {
    'produce' => produce(),
    'work' => work(),
};
