<?php
// Usage: sessions.php PORT DATABASE COUNT
// Starts 40 sessions per second, resumes each one at least three seconds later, and prints the number of lost sessions.

[, $port, $database, $count] = $argv;
ini_set('session.save_handler', 'redis');
ini_set('session.save_path', "tcp://127.0.0.1:$port?database=$database");
ini_set('session.use_cookies', '0');

$ids = array_map(fn () => session_create_id(), range(1, (int) $count));
foreach ($ids as $id) {
    session_id($id);
    session_start();
    $_SESSION['cart'] = str_repeat('x', 1000);
    session_write_close();
    usleep(25_000);
}

sleep(3);
$lost = 0;
foreach ($ids as $id) {
    session_id($id);
    session_start(['read_and_close' => true]);
    $lost += isset($_SESSION['cart']) ? 0 : 1;
}
echo $lost;
