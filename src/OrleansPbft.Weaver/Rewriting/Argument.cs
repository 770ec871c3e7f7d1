namespace OrleansPbft.Weaver;

/// <summary>A value that a call takes from the stack: its receiver, or a parameter.</summary>
/// <param name="Name">The parameter's name, or "this".</param>
/// <param name="Type">The value's type, with the call's type arguments substituted.</param>
internal sealed record Argument(string Name, TypeReference Type)
{
    /// <summary>True if the stack has the address of the value, as for the receiver of a struct's method.</summary>
    public bool IsAddress { get; init; }

    /// <summary>True if the parameter's declared type is a type parameter, so that the method cannot look inside the value.</summary>
    public bool IsOpaque { get; init; }

    /// <summary>
    /// True if only the overload that the weaver calls instead has this parameter. The argument starts as its type's
    /// default value.
    /// </summary>
    public bool IsAdded { get; init; }

    public bool IsInteger => Type.MetadataType is MetadataType.Int32 or MetadataType.Int64;

    /// <summary>True for a string, a collection or another value whose size can determine the work of a method.</summary>
    public bool HasSize =>
        Type.FullName is "System.String" or "System.Numerics.BigInteger"
        || (
            !IsOpaque
            && Type switch
            {
                ArrayType => true,
                ByReferenceType or GenericParameter => false,
                { IsValueType: true } => Type.GetElementType().FullName
                    is "System.Span`1"
                        or "System.ReadOnlySpan`1"
                        or "System.Collections.Immutable.ImmutableArray`1",
                { FullName: "System.Array" or "System.Text.StringBuilder" } => true,
                _ => Type.Outermost().Namespace.StartsWith("System.Collections", StringComparison.Ordinal)
                    && !Type.PlainName().EndsWith("Comparer", StringComparison.Ordinal),
            }
        );

    /// <summary>True if the value can be passed for a parameter of a <see cref="Hook"/>'s method.</summary>
    public bool Fits(TypeReference parameter) =>
        parameter switch
        {
            _ when Type is ByReferenceType or PointerType => false,
            GenericParameter => !IsRefStruct(),
            GenericInstanceType generic => !IsOpaque
                && Type is GenericInstanceType actual
                && actual.ElementType.FullName == generic.ElementType.FullName
                && (generic.ContainsGenericParameter || generic.FullName == actual.FullName),
            { MetadataType: MetadataType.Object } => Type is { IsValueType: false, IsGenericParameter: false },
            _ => parameter.FullName == Type.FullName,
        };

    /// <summary>Infers the type arguments of a hook's method from passing the value for this parameter.</summary>
    public IEnumerable<TypeReference> InferTypeArguments(TypeReference parameter) =>
        parameter is GenericParameter ? [Type]
        : parameter.ContainsGenericParameter ? Type.TypeArguments()
        : [];

    private bool IsRefStruct() =>
        Type is GenericParameter parameter
            ? parameter.AllowByRefLikeConstraint
            : Type.IsValueType && Type.Resolve()?.Has("IsByRefLikeAttribute") != false;
}
