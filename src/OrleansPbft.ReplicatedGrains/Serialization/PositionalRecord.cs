using System.Buffers.Binary;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Tells whether the primary constructor of a record is <i>plain</i>: it only stores each parameter in the member of the
/// same name. Its other members then get the same values whatever the arguments are.
/// </summary>
/// <remarks>
/// Such a constructor has no body, but an initializer can check a parameter or compute with it. Only the IL shows that.
/// </remarks>
internal static class PositionalRecord
{
    private static readonly Dictionary<short, OpCode> Codes = typeof(OpCodes)
        .GetFields()
        .Select(static field => (OpCode)field.GetValue(null)!)
        .ToDictionary(static code => code.Value);

    /// <summary>Returns null if the type is no positional record, or if its constructor is not plain.</summary>
    public static ConstructorInfo? FindPlainConstructor(Type type) =>
        Array.Find(type.GetMethods(Member.Own), static method =>
            method.Name == "Deconstruct" && method.IsDefined(typeof(CompilerGeneratedAttribute))
        )
            is { } deconstruct
        && Array.ConvertAll(deconstruct.GetParameters(), static output => output.ParameterType.GetElementType()!)
            is var types
        && type.GetConstructor(Member.AnyInstance, types) is { } constructor
        && IsPlain(constructor)
            ? constructor
            : null;

    private static bool IsPlain(ConstructorInfo constructor)
    {
        var body = Decode(constructor.GetMethodBody()!.GetILAsByteArray()!).ToList();
        var parameters = constructor.GetParameters();
        foreach (var (index, load) in body.Index().Where(static indexed => indexed.Item.Argument > 0))
        {
            var next = body.FindIndex(index, static instruction => !instruction.IsLoad);
            if (
                !Stores(
                    constructor.DeclaringType!,
                    body[next],
                    depth: next - index,
                    parameters[load.Argument - 1].Name!
                )
            )
                return false;
        }

        return true;
    }

    /// <summary>True if an instruction stores a parameter in its member, or has the base record do so.</summary>
    /// <param name="depth">The parameter's place on the evaluation stack, where the top is 1.</param>
    private static bool Stores(Type type, Instruction instruction, int depth, string parameter) =>
        (instruction.Code == OpCodes.Stfld || instruction.Code == OpCodes.Call)
        && type.Module.ResolveMember(instruction.Operand, type.GenericTypeArguments, null) switch
        {
            FieldInfo field => depth == 1
                && field.DeclaringType == type
                && Member.Normalize(field.Name) == Member.Normalize(parameter),
            ConstructorInfo inherited => inherited.Equals(FindPlainConstructor(type.BaseType!))
                && inherited.GetParameters().ElementAtOrDefault(^depth)?.Name == parameter,
            _ => false,
        };

    /// <summary>Decodes the body of a method (ECMA-335, partition III, section 1.2).</summary>
    private static IEnumerable<Instruction> Decode(byte[] il)
    {
        for (var at = 0; at < il.Length; )
        {
            var code = Codes[
                il[at] == OpCodes.Prefix1.Value ? BinaryPrimitives.ReadInt16BigEndian(il.AsSpan(at)) : il[at]
            ];
            at += code.Size;
            var (size, operand) = code.OperandType switch
            {
                OperandType.InlineNone => (0, 0),
                OperandType.ShortInlineBrTarget or OperandType.ShortInlineI or OperandType.ShortInlineVar => (
                    1,
                    il[at]
                ),
                OperandType.InlineVar => (2, BinaryPrimitives.ReadUInt16LittleEndian(il.AsSpan(at))),
                OperandType.InlineI8 or OperandType.InlineR => (8, 0),
                _ => (4, BinaryPrimitives.ReadInt32LittleEndian(il.AsSpan(at))),
            };
            at += size + (code == OpCodes.Switch ? sizeof(int) * operand : 0);
            yield return new(code, operand);
        }
    }

    private readonly record struct Instruction(OpCode Code, int Operand)
    {
        /// <summary>The number of the argument that is used, from 1; 0 for <c>this</c> or for none.</summary>
        public int Argument =>
            Code.Name switch
            {
                "ldarg.1" or "ldarg.2" or "ldarg.3" => Code.Value - OpCodes.Ldarg_0.Value,
                "ldarg" or "ldarg.s" or "ldarga" or "ldarga.s" or "starg" or "starg.s" => Operand,
                _ => 0,
            };

        /// <summary>True if the instruction only pushes a value.</summary>
        public bool IsLoad =>
            Code is { StackBehaviourPop: StackBehaviour.Pop0, StackBehaviourPush: not StackBehaviour.Push0 };
    }
}
