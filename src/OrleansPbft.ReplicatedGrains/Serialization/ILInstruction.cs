namespace OrleansPbft.ReplicatedGrains;

/// <summary>One instruction of a compiled method.</summary>
/// <param name="Operand">The operand if it has up to four bytes, such as a metadata token.</param>
/// <param name="OperandBytes">All bytes that follow the opcode.</param>
internal readonly record struct ILInstruction(OpCode Code, int Operand, ReadOnlyMemory<byte> OperandBytes)
{
    private static readonly Dictionary<short, OpCode> Codes = typeof(OpCodes)
        .GetFields()
        .Select(static field => (OpCode)field.GetValue(null)!)
        .ToDictionary(static code => code.Value);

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

    /// <summary>Decodes the body of a method (ECMA-335, partition III, section 1.2).</summary>
    public static IEnumerable<ILInstruction> Decode(byte[] il)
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
            var start = at;
            at += size + (code == OpCodes.Switch ? sizeof(int) * operand : 0);
            yield return new(code, operand, il.AsMemory(start..at));
        }
    }
}
