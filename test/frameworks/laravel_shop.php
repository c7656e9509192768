<?php
// Laravel's database layer: SET statements at the start of each request, the schema and query
// builders, and transactions.
declare(strict_types=1);
require __DIR__ . '/shop.php';
require 'Illuminate/Database/autoload.php';

use Illuminate\Database\Connection;
use Illuminate\Database\Connectors\PostgresConnector;
use Illuminate\Database\PostgresConnection;

// Laravel's connection objects refer to themselves, so only the cycle collector closes them.
function connect(): Connection
{
    gc_collect_cycles();
    $config = [
        'driver' => 'pgsql',
        'host' => getenv('PGHOST'),
        'port' => getenv('PGPORT'),
        'database' => getenv('PGDATABASE'),
        'username' => getenv('PGUSER'),
        'charset' => 'utf8',
        'timezone' => 'Europe/Berlin',
        'schema' => 'public', // Laravel 9 renamed it to search_path
        'search_path' => 'public',
    ];
    $pdo = (new PostgresConnector())->connect($config);
    return new PostgresConnection($pdo, $config['database'], '', $config);
}

function set_up(Connection $db): void
{
    $db->getSchemaBuilder()->create('shop_orders', function ($table) {
        $table->id();
        $table->integer('customer')->index();
        $table->foreignId('product_id')->constrained('shop_products');
        $table->timestampTz('placed_at');
    });
}

function product_page(Connection $db, int $customer, int $n): array
{
    $product = $db->table('shop_products')->find($customer + $n);
    $related = $db->table('shop_products')->where('category', $product->category);
    return [$product, $related->orderBy('id')->limit(3)->pluck('name')];
}

// placed_at shows the session's time zone.
function order_history(Connection $db, int $customer, int $n): array
{
    return $db->table('shop_orders')->join('shop_products', 'shop_products.id', 'product_id')
        ->where('customer', $customer)->orderBy('shop_orders.id')->get(['name', 'placed_at'])->all();
}

function price_list(Connection $db, int $customer, int $n): array
{
    return $db->transaction(fn () => array_map(
        fn ($id) => $db->table('shop_products')->where('id', $id + $n)->value('price'),
        range($customer, $customer + 4)
    ));
}

function place_order(Connection $db, int $customer, int $n): object
{
    $order = ['customer' => $customer, 'product_id' => $customer + $n, 'placed_at' => '2020-06-01 12:00'];
    $id = $db->transaction(fn () => $db->table('shop_orders')->insertGetId($order));
    return $db->table('shop_orders')->find($id, ['customer', 'product_id', 'placed_at']);
}

// The library does not know its own version.
$version = exec("dpkg-query -W -f '\${source:Upstream-Version}' php-illuminate-database");
echo "version: Laravel $version, PHP ", PHP_VERSION, "\n";
run('connect', 'set_up', ['product_page', 'order_history', 'price_list'], 'place_order');
