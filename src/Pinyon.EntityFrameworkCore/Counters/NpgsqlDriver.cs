using System.Data.Common;
using System.Reflection;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>The public members of Npgsql that accounting needs. This package does not reference that driver.</summary>
internal static class NpgsqlDriver
{
    private static readonly MethodInfo? CloneWith =
        Type.GetType("Npgsql.NpgsqlConnection, Npgsql")?.GetMethod("CloneWith", [typeof(string)]);

    private static readonly EventInfo? Notice = Type.GetType("Npgsql.NpgsqlConnection, Npgsql")?.GetEvent("Notice");

    private static readonly PropertyInfo? NoticeOfEvent =
        Type.GetType("Npgsql.NpgsqlNoticeEventArgs, Npgsql")?.GetProperty("Notice");

    private static readonly PropertyInfo? NoticeText =
        Type.GetType("Npgsql.PostgresNotice, Npgsql")?.GetProperty("MessageText");

    /// <summary>Returns whether a connection is Npgsql's own, and not wrapped.</summary>
    public static bool Owns(DbConnection connection) => connection.GetType() == CloneWith?.DeclaringType;

    /// <summary>Returns a connection with the credentials of another one, and with further settings.</summary>
    public static DbConnection Clone(DbConnection connection, string settings) => (DbConnection)CloneWith!.Invoke(
        connection, BindingFlags.DoNotWrapExceptions, null, [$"{connection.ConnectionString};{settings}"], null)!;

    /// <summary>Passes the text of a connection's notices to a callback, until the result is disposed.</summary>
    public static IDisposable Listen(DbConnection connection, Action<string> onNotice) =>
        new Subscription(connection, onNotice);

    private sealed class Subscription : IDisposable
    {
        private static readonly Type? HandlerType = Notice?.EventHandlerType;

        private static readonly MethodInfo Handler =
            typeof(Subscription).GetMethod(nameof(OnNotice), BindingFlags.Instance | BindingFlags.NonPublic)!;

        private readonly DbConnection _connection;
        private readonly Action<string> _onNotice;
        private readonly Delegate? _handler;

        public Subscription(DbConnection connection, Action<string> onNotice)
        {
            _connection = connection;
            _onNotice = onNotice;
            _handler = HandlerType is null ? null : Handler.CreateDelegate(HandlerType, this);
            Notice?.AddEventHandler(connection, _handler);
        }

        public void Dispose() => Notice?.RemoveEventHandler(_connection, _handler);

        private void OnNotice(object sender, EventArgs arguments)
        {
            if (NoticeText?.GetValue(NoticeOfEvent?.GetValue(arguments)) is string text) _onNotice(text);
        }
    }
}
