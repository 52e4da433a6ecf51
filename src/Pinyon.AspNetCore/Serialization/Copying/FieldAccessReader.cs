using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Reflection.Metadata;

namespace Pinyon.AspNetCore.Serialization.Copying;

/// <summary>Reads the IL of accessors and constructors, to prove that they only store and return fields.</summary>
/// <remarks>
/// Attributes prove nothing, because tools rewrite automatic properties. The reader knows only the few instructions of
/// such methods (ECMA-335, partition III), and no branch. Any other instruction ends the proof.
/// </remarks>
[UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "The trimmed IL is the one that runs.")]
internal static class FieldAccessReader
{
    // A value on the evaluation stack is the index of a parameter, or one of these.
    private const int This = -1;
    private const int Unrelated = -2;

    private const int TokenBytes = sizeof(int);

    /// <summary>Returns the field that a getter returns, or null if the getter does anything else.</summary>
    public static FieldInfo? FindReturnedField(MethodInfo getter)
    {
        byte[] code = GetCode(getter);
        return code is [(byte)ILOpCode.Ldarg_0, (byte)ILOpCode.Ldfld, _, _, _, _, (byte)ILOpCode.Ret]
            ? (FieldInfo)Resolve(getter, code.AsSpan(2))
            : null;
    }

    /// <summary>Returns the field that a setter assigns, or null if the setter does anything else.</summary>
    public static FieldInfo? FindAssignedField(MethodInfo setter)
    {
        byte[] code = GetCode(setter);
        return code is
            [(byte)ILOpCode.Ldarg_0, (byte)ILOpCode.Ldarg_1, (byte)ILOpCode.Stfld, _, _, _, _, (byte)ILOpCode.Ret]
            ? (FieldInfo)Resolve(setter, code.AsSpan(3))
            : null;
    }

    /// <summary>Returns the field in which a constructor stores each parameter.</summary>
    /// <returns>
    /// Null unless each parameter ends up unchanged in exactly one field, and no other code sees a parameter or the new
    /// object. The constructor may initialize other fields in any other way.
    /// </returns>
    public static FieldInfo[]? FindParameterFields(ConstructorInfo constructor)
    {
        int[] parameters = [.. Enumerable.Range(0, constructor.GetParameters().Length)];
        Dictionary<FieldInfo, int> stored = new(FieldComparer.Instance);
        if (!TryRun(constructor, [This, .. parameters], stored)) return null;

        KeyValuePair<FieldInfo, int>[] kept = [.. stored.Where(each => each.Value >= 0).OrderBy(each => each.Value)];
        return kept.Select(each => each.Value).SequenceEqual(parameters) ? [.. kept.Select(each => each.Key)] : null;
    }

    // Follows the arguments of a constructor or a setter, and records the last value of each field.
    private static bool TryRun(MethodBase method, int[] arguments, Dictionary<FieldInfo, int> stored)
    {
        Stack<int> stack = new();
        for (ReadOnlySpan<byte> code = GetCode(method); !code.IsEmpty;)
        {
            var instruction = (ILOpCode)code[0];
            ReadOnlySpan<byte> operand = code[1..];
            int operandBytes = TokenBytes;
            switch (instruction)
            {
                case ILOpCode.Ret:
                    return true;
                case ILOpCode.Nop:
                    operandBytes = 0;
                    break;
                case >= ILOpCode.Ldarg_0 and <= ILOpCode.Ldarg_3:
                    stack.Push(arguments[instruction - ILOpCode.Ldarg_0]);
                    operandBytes = 0;
                    break;
                case ILOpCode.Ldarg_s:
                    stack.Push(arguments[operand[0]]);
                    operandBytes = 1;
                    break;
                case ILOpCode.Conv_i8 or ILOpCode.Conv_u8 when stack.Peek() is Unrelated:
                    operandBytes = 0;
                    break;
                case ILOpCode.Stfld:
                    int value = stack.Pop();
                    if (value is This || stack.Pop() is not This) return false;
                    stored[(FieldInfo)Resolve(method, operand)] = value;
                    break;
                case ILOpCode.Call or ILOpCode.Newobj:
                    var callee = (MethodBase)Resolve(method, operand);
                    if (!TryCall(callee, instruction is ILOpCode.Newobj, stack, stored)) return false;
                    break;
                default:
                    if (GetConstantBytes(instruction) is not { } constantBytes) return false;
                    stack.Push(Unrelated);
                    operandBytes = constantBytes;
                    break;
            }

            code = operand[operandBytes..];
        }

        return false;
    }

    private static bool TryCall(MethodBase callee, bool isNew, Stack<int> stack, Dictionary<FieldInfo, int> stored)
    {
        bool hasInstance = !callee.IsStatic && !isNew;
        int[] arguments = new int[callee.GetParameters().Length + (hasInstance ? 1 : 0)];
        for (int i = arguments.Length - 1; i >= 0; i--) arguments[i] = stack.Pop();
        if (hasInstance && arguments[0] is This)
        {
            bool isKnown = callee is ConstructorInfo || FindAssignedField((MethodInfo)callee) is not null;
            return isKnown && TryRun(callee, arguments, stored);
        }

        if (isNew || (callee is MethodInfo method && method.ReturnType != typeof(void))) stack.Push(Unrelated);
        return Array.TrueForAll(arguments, argument => argument is Unrelated);
    }

    // Returns the length of the operand if the instruction loads a constant or a static field.
    private static int? GetConstantBytes(ILOpCode instruction) => instruction switch
    {
        >= ILOpCode.Ldnull and <= ILOpCode.Ldc_i4_8 => 0,
        ILOpCode.Ldc_i4_s => sizeof(byte),
        ILOpCode.Ldc_i4 or ILOpCode.Ldc_r4 => sizeof(int),
        ILOpCode.Ldc_i8 or ILOpCode.Ldc_r8 => sizeof(long),
        ILOpCode.Ldstr or ILOpCode.Ldsfld => TokenBytes,
        _ => null,
    };

    private static byte[] GetCode(MethodBase method) => method.GetMethodBody()?.GetILAsByteArray() ?? [];

    private static MemberInfo Resolve(MethodBase method, ReadOnlySpan<byte> token) => method.Module.ResolveMember(
        BinaryPrimitives.ReadInt32LittleEndian(token), method.DeclaringType!.GenericTypeArguments, null)!;
}

/// <summary>Compares fields by their declaration, whichever subclass they were obtained through.</summary>
internal sealed class FieldComparer : IEqualityComparer<FieldInfo>
{
    public static FieldComparer Instance { get; } = new();

    public bool Equals(FieldInfo? x, FieldInfo? y) =>
        x?.DeclaringType == y?.DeclaringType && x?.MetadataToken == y?.MetadataToken;

    public int GetHashCode(FieldInfo obj) => obj.MetadataToken;
}
