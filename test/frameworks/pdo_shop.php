<?php
// Plain PDO: server-side prepared statements, transactions of reads, and lastInsertId().
declare(strict_types=1);
require __DIR__ . '/shop.php';

function rows(PDO $db, string $sql, array $values): array
{
    $statement = $db->prepare($sql);
    $statement->execute($values);
    return $statement->fetchAll(PDO::FETCH_NUM);
}

function set_up(PDO $db): void
{
    $db->exec('CREATE TABLE shop_orders (id serial PRIMARY KEY, customer int,
        product_id int REFERENCES shop_products)');
}

function product_page(PDO $db, int $customer, int $n): array
{
    [$product] = rows($db, 'SELECT category, name FROM shop_products WHERE id = ?', [$customer + $n]);
    $sql = 'SELECT name FROM shop_products WHERE category = ? ORDER BY id LIMIT 3';
    return [$product, rows($db, $sql, [$product[0]])];
}

function order_history(PDO $db, int $customer, int $n): array
{
    return rows($db, 'SELECT product_id FROM shop_orders WHERE customer = ? ORDER BY id', [$customer]);
}

// PDO sends DEALLOCATE after each of these reads.
function price_list(PDO $db, int $customer, int $n): array
{
    $db->beginTransaction();
    $prices = [];
    foreach (range($customer, $customer + 4) as $id) {
        $prices[] = rows($db, 'SELECT price FROM shop_products WHERE id = ?', [$id + $n]);
    }
    $db->commit();
    return $prices;
}

// The id depends on the other clients, so the result is the row that it names. lastInsertId()
// calls lastval(), or currval() if it is given a sequence.
function place_order(PDO $db, int $customer, int $n): array
{
    rows($db, 'INSERT INTO shop_orders (customer, product_id) VALUES (?, ?)', [$customer, $customer + $n]);
    $id = $db->lastInsertId($customer % 4 === 0 ? 'shop_orders_id_seq' : null);
    return rows($db, 'SELECT customer, product_id FROM shop_orders WHERE id = ?', [$id]);
}

echo 'version: PDO, PHP ', PHP_VERSION, "\n";
run(fn () => new PDO('pgsql:'), 'set_up', ['product_page', 'order_history', 'price_list'], 'place_order');
