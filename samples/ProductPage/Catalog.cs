using Microsoft.Data.Sqlite;

namespace ProductPage;

/// <summary>Stores the products in an SQLite database that all application instances share.</summary>
internal sealed class Catalog(IConfiguration configuration)
{
    public void Create()
    {
        using SqliteConnection database = Open();
        using var command = new SqliteCommand(
            """
            CREATE TABLE IF NOT EXISTS products (id INTEGER PRIMARY KEY, name TEXT NOT NULL, cents INTEGER NOT NULL);
            INSERT OR IGNORE INTO products VALUES (1, 'Pine nuts', 450), (2, 'Bird feeder', 1900);
            """,
            database);
        command.ExecuteNonQuery();
    }

    public (string Name, int Cents)? Find(int id)
    {
        using SqliteConnection database = Open();
        using var command = new SqliteCommand("SELECT name, cents FROM products WHERE id = $id", database);
        command.Parameters.AddWithValue("$id", id);
        using SqliteDataReader row = command.ExecuteReader();
        return row.Read() ? (row.GetString(0), row.GetInt32(1)) : null;
    }

    public bool SetPrice(int id, int cents)
    {
        using SqliteConnection database = Open();
        using var command = new SqliteCommand("UPDATE products SET cents = $cents WHERE id = $id", database);
        command.Parameters.AddWithValue("$id", id);
        command.Parameters.AddWithValue("$cents", cents);
        return command.ExecuteNonQuery() > 0;
    }

    private SqliteConnection Open()
    {
        var database = new SqliteConnection(configuration.GetConnectionString("Shop"));
        database.Open();
        return database;
    }
}
