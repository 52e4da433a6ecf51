using System.Reflection;
using System.Runtime.InteropServices;
using System.Runtime.Loader;

// Runs a portable build on the runtime that is published with this program, so that the server and the tests need no
// build for each emulated platform.
string path = Path.GetFullPath(args[0]);
var dependencies = new AssemblyDependencyResolver(path);
AssemblyLoadContext.Default.Resolving += (context, name) =>
    dependencies.ResolveAssemblyToPath(name) is { } file ? context.LoadFromAssemblyPath(file) : null;
AssemblyLoadContext.Default.ResolvingUnmanagedDll += (_, name) =>
    dependencies.ResolveUnmanagedDllToPath(name) is { } file ? NativeLibrary.Load(file) : 0;
AppContext.SetData("APP_CONTEXT_BASE_DIRECTORY", Path.GetDirectoryName(path) + Path.DirectorySeparatorChar);

Assembly program = AssemblyLoadContext.Default.LoadFromAssemblyPath(path);
Assembly.SetEntryAssembly(program);
return program.EntryPoint!.Invoke(null, [args[1..]]) as int? ?? 0;
