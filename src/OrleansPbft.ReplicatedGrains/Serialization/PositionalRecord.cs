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
    /// <summary>Returns null if the type is not a positional record, or if its constructor is not plain.</summary>
    public static ConstructorInfo? FindPlainConstructor(Type type) =>
        Array.Find(type.GetMethods(TypeMember.Own), static method =>
            method.Name == "Deconstruct" && method.IsDefined(typeof(CompilerGeneratedAttribute))
        )
            is { } deconstruct
        && Array.ConvertAll(deconstruct.GetParameters(), static output => output.ParameterType.GetElementType()!)
            is var types
        && type.GetConstructor(TypeMember.AnyInstance, types) is { } constructor
        && IsPlain(constructor)
            ? constructor
            : null;

    private static bool IsPlain(ConstructorInfo constructor)
    {
        var body = ILInstruction.Decode(constructor.GetMethodBody()!.GetILAsByteArray()!).ToList();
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
    private static bool Stores(Type type, ILInstruction instruction, int depth, string parameter) =>
        (instruction.Code == OpCodes.Stfld || instruction.Code == OpCodes.Call)
        && type.Module.ResolveMember(instruction.Operand, type.GenericTypeArguments, null) switch
        {
            FieldInfo field => depth == 1
                && field.DeclaringType == type
                && TypeMember.Normalize(field.Name) == TypeMember.Normalize(parameter),
            ConstructorInfo inherited => inherited.Equals(FindPlainConstructor(type.BaseType!))
                && inherited.GetParameters().ElementAtOrDefault(^depth)?.Name == parameter,
            _ => false,
        };
}
