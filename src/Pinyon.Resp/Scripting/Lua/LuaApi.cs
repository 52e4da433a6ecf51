using System.Runtime.InteropServices;

namespace Pinyon.Resp.Scripting.Lua;

/// <summary>The functions of Lua 5.4's C API that raise no error as long as allocations succeed.</summary>
/// <remarks>Only a function that never calls the allocator, which is managed, may suppress the transition.</remarks>
internal static unsafe partial class LuaApi
{
    public const string Library = "lua54";
    public const int Yielded = 1; // LUA_YIELD
    public const int CountHook = 8; // LUA_MASKCOUNT
    public const int NilType = 0;
    public const int BooleanType = 1;
    public const int LightUserdataType = 2;
    public const int NumberType = 3;
    public const int StringType = 4;
    public const int TableType = 5;
    public const int UserdataType = 7;

    /// <summary>The handle of the native library, or 0 if the library was not found.</summary>
    public static readonly nint LibraryHandle = NativeLibrary.TryLoad(
        Library, typeof(LuaApi).Assembly, DllImportSearchPath.AssemblyDirectory, out nint handle) ? handle : 0;

    public static ReadOnlySpan<byte> GetBytes(nint state, int index) =>
        new(lua_tolstring(state, index, out nint length), (int)length);

    public static void PushBytes(nint state, ReadOnlySpan<byte> bytes) => lua_pushlstring(state, bytes, bytes.Length);

    [LibraryImport(Library)]
    public static partial nint lua_newstate(delegate* unmanaged<nint, void*, nuint, nuint, void*> allocate, nint data);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial nint lua_getallocf(nint state, out nint data);

    [LibraryImport(Library)]
    public static partial void lua_close(nint state);

    [LibraryImport(Library)]
    public static partial nint lua_newthread(nint state);

    [LibraryImport(Library)]
    public static partial int luaL_loadbufferx(
        nint state, ReadOnlySpan<byte> code, nint length, byte* name, byte* mode);

    [LibraryImport(Library)]
    public static partial int lua_pcallk(
        nint state, int arguments, int results, int handler, nint context, nint resume);

    [LibraryImport(Library)]
    public static partial int lua_resume(nint state, nint from, int arguments, out int results);

    [LibraryImport(Library)]
    public static partial int lua_yieldk(nint state, int results, nint context, nint resume);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial int lua_isyieldable(nint state);

    [LibraryImport(Library)]
    public static partial void lua_sethook(nint state, nint hook, int mask, int count);

    [LibraryImport(Library)]
    public static partial int lua_checkstack(nint state, int slots);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial int lua_gettop(nint state);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial void lua_settop(nint state, int index);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial void lua_pushvalue(nint state, int index);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial void lua_copy(nint state, int from, int to);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial void lua_xmove(nint from, nint to, int count);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial int lua_type(nint state, int index);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial int lua_isinteger(nint state, int index);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial int lua_toboolean(nint state, int index);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial long lua_tointegerx(nint state, int index, nint isNumber);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial double lua_tonumberx(nint state, int index, nint isNumber);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial void lua_pushnil(nint state);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial void lua_pushboolean(nint state, int value);

    [LibraryImport(Library)]
    public static partial void lua_pushlightuserdata(nint state, nint value);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial void lua_pushinteger(nint state, long value);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial void lua_pushnumber(nint state, double value);

    [LibraryImport(Library)]
    public static partial void lua_pushcclosure(nint state, nint function, int upvalues);

    [LibraryImport(Library)]
    public static partial void lua_createtable(nint state, int items, int fields);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial int lua_rawget(nint state, int index);

    [LibraryImport(Library), SuppressGCTransition]
    public static partial int lua_rawgeti(nint state, int index, long key);

    [LibraryImport(Library)]
    public static partial void lua_rawset(nint state, int index);

    [LibraryImport(Library)]
    public static partial void lua_rawseti(nint state, int index, long key);

    [LibraryImport(Library)]
    public static partial int lua_next(nint state, int index);

    [LibraryImport(Library)]
    private static partial byte* lua_tolstring(nint state, int index, out nint length);

    [LibraryImport(Library)]
    private static partial nint lua_pushlstring(nint state, ReadOnlySpan<byte> bytes, nint length);
}
