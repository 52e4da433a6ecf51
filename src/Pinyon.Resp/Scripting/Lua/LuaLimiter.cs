using System.Numerics;
using System.Runtime.InteropServices;
using static Pinyon.Resp.Scripting.Lua.LuaApi;

namespace Pinyon.Resp.Scripting.Lua;

/// <summary>Enforces the memory and time limits of the scripts in one <see cref="LuaState"/>.</summary>
/// <remarks>
/// The limiter sees every allocation, and a hook reports the executed instructions. It has three responses: it pauses
/// a script at the end of a time slice, refuses an allocation, or interrupts the script. An interpreter is not reused
/// after an interruption.
/// </remarks>
/// <param name="budget">The memory that all interpreters share.</param>
/// <param name="time">Measures the time slices.</param>
/// <param name="hook">The native entry point that calls <see cref="CountInstructions"/>.</param>
internal sealed class LuaLimiter(MemoryBudget budget, TimeProvider time, nint hook)
{
    /// <summary>The memory that an interpreter may use without drawing on the shared budget.</summary>
    public const int UnreservedBytes = 512 << 10;

    /// <summary>The number of instructions, or steps of a pattern search, that use up a time slice.</summary>
    public const int SliceInstructions = 100_000;

    /// <summary>
    /// The maximum number of a table's keys outside its sequence. One instruction inserts all of them again when the
    /// table grows, which takes quadratic time if a script has chosen numbers with equal hashes.
    /// </summary>
    public const int MaxHashedKeys = 1 << 16;

    private const int MaxBriefHashedKeys = 1 << 12;
    private const int BytesPerHashedKey = 24;

    /// <summary>The length above which Lua's string library moves a buffer from the stack to the heap.</summary>
    private const int MaxStackBufferBytes = 1024;

    /// <summary>The memory that a brief run may draw on the shared budget.</summary>
    private const int MaxBriefBytes = 1 << 20;

    /// <summary>The total length of the strings that instructions can process between two calls of the hook.</summary>
    private const int StringBytesPerHook = 4 << 20;

    /// <summary>The growth of a buffer that is refused after <see cref="HasOverrun"/>.</summary>
    private const int MinTimedGrowthBytes = 64 << 10;

    private static readonly TimeSpan SliceTime = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan MaxSliceTime = TimeSpan.FromSeconds(1);

    // Memory accounting.
    private FairShare _share = budget.GetShare(FairShare.OnlyToken);
    private long _usedBytes;
    private long _reservedBytes;
    private bool _isBufferNext;

    // The time slice, and how often the hook checks it.
    private long _sliceStart;
    private TimeSpan _maxSliceTime;
    private long _instructions;
    private int _hookInterval;
    private int _longestString;

    // The causes of an interruption that have their own error message. ThrowIfInterrupted ranks them.
    private Exception? _callbackError;
    private bool _hasRefusedTable;

    /// <summary>The coroutine in which scripts run, or 0 while the interpreter is being created.</summary>
    public nint Thread { get; set; }

    /// <summary>The code that is running, which determines whether an allocation may be refused.</summary>
    public LuaCode Running { get; set; }

    /// <summary>Whether the script must fail instead of starting long work that cannot pause.</summary>
    public bool IsBrief { get; private set; }

    public bool IsInterrupted { get; private set; }

    /// <summary>Whether the values that the host has pushed exceed the memory limit.</summary>
    public bool IsOverdrawn => _usedBytes > UnreservedBytes + _reservedBytes;

    /// <summary>Whether no script was interrupted, and the interpreter needs nothing of the shared budget.</summary>
    public bool IsReusable => !IsInterrupted && _reservedBytes == 0 && !IsOverdrawn;

    public bool HasInstructionsLeft => _instructions < SliceInstructions;

    public bool IsSliceOver => !HasInstructionsLeft || time.GetElapsedTime(_sliceStart) >= SliceTime;

    /// <summary>Whether work that cannot pause has extended the slice for so long that the script must fail.</summary>
    public bool HasOverrun => time.GetElapsedTime(_sliceStart) >= _maxSliceTime;

    /// <summary>Sets the limits of the next script. <see cref="LuaState.Prepare"/> describes the parameters.</summary>
    public void StartScript(bool isBrief, ulong tokenId)
    {
        _share = budget.GetShare(tokenId);
        IsBrief = isBrief;
        _longestString = 0;
    }

    /// <summary>Starts a time slice, which can span several calls of <see cref="LuaState.Resume"/>.</summary>
    /// <param name="remainingTime">The time until the script's time limit, if it has one.</param>
    public void StartSlice(TimeSpan? remainingTime = null)
    {
        long maxTicks = IsBrief ? 0 : (remainingTime ?? MaxSliceTime).Ticks;
        _maxSliceTime = new TimeSpan(Math.Clamp(maxTicks, SliceTime.Ticks, MaxSliceTime.Ticks));
        _sliceStart = time.GetTimestamp();
        _instructions = 0;
        SetHook();
    }

    /// <summary>Returns whether the script may use that much more memory than it does now.</summary>
    public bool TryReserve(long bytes)
    {
        long missingBytes = _usedBytes + bytes - UnreservedBytes - _reservedBytes;
        if (missingBytes <= 0) return true;
        missingBytes += UnreservedBytes / 4;
        if (IsBrief && _reservedBytes + missingBytes > MaxBriefBytes)
        {
            Interrupt();
            return false;
        }

        bool isReserved = _share.TryReserve(missingBytes, _reservedBytes);

        // Lua answers each refusal with a full collection, which is slow and therefore ends the slice.
        if (isReserved) _reservedBytes += missingBytes;
        else _instructions += SliceInstructions;
        SetHook(isReserved ? null : 1);
        return isReserved;
    }

    /// <summary>Returns the reserved memory to the shared budget, after the interpreter has been closed.</summary>
    public void ReleaseMemory() => _share.Release(_reservedBytes);

    /// <summary>Counts a block that Lua allocates, resizes or frees, or returns false to refuse the request.</summary>
    /// <param name="isNew">Whether the block does not exist yet.</param>
    /// <param name="oldSize">The block's size in bytes. For a new block, Lua passes the object's type instead.</param>
    /// <param name="newSize">The requested size in bytes, or 0 to free the block.</param>
    public bool TryResize(bool isNew, nuint oldSize, nuint newSize)
    {
        // 1. Refuse a block that is too large, whatever memory is free.
        if (isNew && RefusesTable(type: oldSize, newSize)) return false;
        if (newSize > int.MaxValue) return false;

        // 2. Check the time. No hook runs during a library call, but a call with a long result keeps enlarging its
        //    buffer.
        long growth = (long)newSize - (isNew ? 0 : (long)oldSize);
        bool enlargesBuffer = !isNew && growth >= MinTimedGrowthBytes;
        if (enlargesBuffer && Running is LuaCode.Script && HasOverrun)
        {
            Interrupt();
            return false;
        }

        // 3. Reserve the memory. The host gets its block in any case, and checks IsOverdrawn afterwards.
        if (growth > 0 && !TryReserve(growth) && Running is not LuaCode.Host) return false;
        if (isNew && oldSize == StringType) OnStringAllocated((int)newSize);
        _usedBytes += growth;
        return true;
    }

    /// <summary>Counts the instructions since the last hook, and pauses the script if its slice is over.</summary>
    /// <returns>0, the number of results of the callback. Inside a hook, <c>lua_yieldk</c> returns normally.</returns>
    public int CountInstructions(nint thread)
    {
        _instructions += _hookInterval;
        if (!IsSliceOver) return 0;
        if (lua_isyieldable(thread) != 0) _ = lua_yieldk(thread, 0, 0, 0);
        else if (IsBrief || _instructions > 10 * SliceInstructions || HasOverrun) Interrupt();
        return 0;
    }

    /// <summary>Counts the steps of a pattern search as instructions of the time slice.</summary>
    public void CountPatternSteps(long steps)
    {
        _instructions += steps;
        if (IsBrief && steps > SliceInstructions) Interrupt();
        if (_instructions > SliceInstructions) SetHook(interval: 1);
    }

    /// <summary>Makes the script pause at its next instruction, if a callback has used up the time slice.</summary>
    public void PauseIfSliceIsOver()
    {
        if (IsSliceOver) SetHook(interval: 1);
    }

    /// <summary>Makes every further instruction fail, so that the script cannot catch the error.</summary>
    /// <param name="callbackError">The exception of a callback, or null if the script has exceeded a limit.</param>
    public void Interrupt(Exception? callbackError = null)
    {
        _callbackError ??= callbackError;
        IsInterrupted = true;
        if (Thread != 0) lua_sethook(Thread, NativeLibrary.GetExport(LibraryHandle, "lua_error"), CountHook, 1);
    }

    /// <summary>Throws a <see cref="ScriptException"/> with the cause, if the script was interrupted.</summary>
    public void ThrowIfInterrupted()
    {
        if (_callbackError is not null) throw ScriptException.CallbackFailed(_callbackError);
        if (_hasRefusedTable) throw ScriptException.TableTooLarge();
        if (IsInterrupted) throw ScriptException.Overrun();
    }

    // A table's hash part is a block without a type, with space for a power of two of keys. A string buffer can have
    // the same size, but follows the userdata that owns it.
    private bool RefusesTable(nuint type, nuint bytes)
    {
        if (type == UserdataType) _isBufferNext = true;
        if (type != 0 || bytes <= MaxStackBufferBytes) return false;
        bool isBuffer = _isBufferNext;
        _isBufferNext = false;
        (ulong keys, ulong rest) = Math.DivRem((ulong)bytes, BytesPerHashedKey);
        if (isBuffer || Running is LuaCode.Host || rest != 0 || !BitOperations.IsPow2(keys)) return false;
        if (keys <= (ulong)(IsBrief ? MaxBriefHashedKeys : MaxHashedKeys)) return false;

        _hasRefusedTable = true;
        Interrupt();
        return true;
    }

    private void OnStringAllocated(int bytes)
    {
        if (bytes <= _longestString) return;
        _longestString = bytes;
        if (GetHookInterval() < _hookInterval) SetHook();
    }

    // One instruction can process a whole string, table or stack, so the clock is read more often if they can be large.
    private int GetHookInterval() =>
        Math.Clamp(StringBytesPerHook / Math.Max(_longestString, 1), 1, _reservedBytes == 0 ? 200 : 20);

    private void SetHook(int? interval = null)
    {
        if (IsInterrupted || Thread == 0) return;
        _hookInterval = interval ?? GetHookInterval();
        lua_sethook(Thread, hook, CountHook, _hookInterval);
    }
}

/// <summary>The code that is running in a <see cref="LuaState"/>.</summary>
internal enum LuaCode
{
    /// <summary>Managed code, including a callback. Its allocations are never refused.</summary>
    Host,

    /// <summary>Lua's compiler, which can be refused memory, but has no time slice.</summary>
    Compiler,

    /// <summary>A script or one of Lua's library functions, to which all limits apply.</summary>
    Script,
}
