<?php
// Usage: php laravel_app.php produce|work|scenario
require 'Illuminate/autoload.php';
require 'expect.php';

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\{Cache, Queue, RateLimiter, Redis};

class Record implements ShouldQueue
{
    public function __construct(public int $number) {}

    public function handle()
    {
        echo "ran $this->number\n";
    }
}

class Collect extends Record
{
    use Illuminate\Queue\InteractsWithQueue;

    public $tries = 2;

    public function handle()
    {
        if ($this->number % 10 === 0 && $this->attempts() === 1) {
            throw new RuntimeException('broken on purpose');
        }
        Redis::rpush('laravel:collected', $this->number);
    }
}

function boot()
{
    mkdir('bootstrap/cache', recursive: true);
    $app = Illuminate\Foundation\Application::configure(__DIR__)->withExceptions()->create();
    $app->dontMergeFrameworkConfiguration(); // Debian leaves out those files.
    $app->make(Illuminate\Contracts\Console\Kernel::class)->bootstrap();
    config([
        'database.redis' => ['client' => 'phpredis', 'default' => ['url' => getenv('REDIS_URL')]],
        'cache' => ['default' => 'redis', 'stores' => ['redis' => ['driver' => 'redis']]],
        'queue' => ['default' => 'redis', 'connections' => ['redis' => ['driver' => 'redis', 'queue' => 'default']]],
        'logging' => ['default' => 'errors', 'channels' => ['errors' => ['driver' => 'errorlog']]],
    ]);
}

function produce()
{
    while ($job = (int) fgets(STDIN)) {
        try {
            Queue::push(new Record($job));
            echo "queued $job\n";
        } catch (RedisException $error) {
            echo 'error ', $error->getMessage(), "\nfailed $job\n";
        }
    }
}

function scenario()
{
    Cache::putMany(['a' => 'one', 'b' => 'two'], 60);
    expect(Cache::add('a', 'other', 60), false);
    expect(Cache::many(['a', 'b']), ['a' => 'one', 'b' => 'two']);
    Cache::tags('people')->put('ann', 'here', 60);
    expect(Cache::tags('people')->get('ann'), 'here');
    Cache::tags('people')->flush();
    expect(Cache::tags('people')->get('ann'), null);

    $lock = Cache::lock('report', 60);
    expect([$lock->get(), Cache::lock('report', 60)->get(), $lock->release()], [true, false, true]);
    $attempt = fn () => RateLimiter::attempt('login', 2, fn () => true);
    expect([$attempt(), $attempt(), $attempt()], [true, true, false]);

    Queue::later(1, new Collect(1));
    Queue::bulk(array_map(fn ($number) => new Collect($number), range(2, 50)));
    retry(600, fn () => expect(Queue::size(), 0), 100);
    $collected = array_map(intval(...), Redis::lrange('laravel:collected', 0, -1));
    sort($collected);
    expect($collected, range(1, 50));
}

boot();
set_exception_handler(null); // Laravel's would exit with status 0.
echo "ready\n";
match ($argv[1]) {
    'produce' => produce(),
    'work' => app('queue.worker')->setCache(Cache::store())->daemon('redis', 'default', new WorkerOptions(sleep: 1)),
    'scenario' => scenario(),
};
