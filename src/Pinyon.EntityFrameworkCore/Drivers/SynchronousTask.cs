using System.Diagnostics;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>Lets EF Core's synchronous and asynchronous methods share code that takes an <c>isAsync</c> flag.</summary>
internal static class SynchronousTask
{
    /// <summary>Throws the exception, if any, of a method that was called with <c>isAsync: false</c>.</summary>
    public static void ThrowIfFailed(this Task task)
    {
        Debug.Assert(task.IsCompleted, "Synchronous work must not wait.");
        task.GetAwaiter().GetResult();
    }

    /// <summary>Returns the result of a method that was called with <c>isAsync: false</c>, or throws.</summary>
    public static T GetResult<T>(this Task<T> task)
    {
        Debug.Assert(task.IsCompleted, "Synchronous work must not wait.");
        return task.GetAwaiter().GetResult();
    }
}
