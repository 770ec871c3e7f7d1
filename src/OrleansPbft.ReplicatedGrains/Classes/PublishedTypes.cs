namespace OrleansPbft.ReplicatedGrains;

/// <summary>Finds the classes of a grain's events in its calls of <c>Publish</c>, and those of its exceptions, to describe them to clients.</summary>
/// <remarks>
/// An event that is passed as an <see cref="object"/>, or through a generic method, is missed. So nothing that replicas
/// agree on may use this list.
/// </remarks>
internal static class PublishedTypes
{
    /// <summary>Lists the declared classes, the cases of unions, and the classes derived from those, sorted by name.</summary>
    public static IEnumerable<Type> Of(GrainClass grain) =>
        CalledBy(grain)
            .Where(static called =>
                called is { Name: "Publish", DeclaringType: { } owner }
                && TypeNames.IsOurs(owner)
                && owner.IsAssignableTo(typeof(IGrainInstance))
            )
            .Select(static publish => publish.GetGenericArguments()[0])
            .Where(static declared => !declared.ContainsGenericParameters)
            .Distinct()
            .SelectMany(declared => grain.Codecs.EventsOf(declared))
            .Select(static one => one.Type)
            .Where(type => !UnionCase.IsUnion(type) || grain.Codecs.FindPlainCase(type) is not null)
            .Where(type => !type.IsAbstract && grain.Codecs.Of(type).Problem is null)
            .Distinct()
            .OrderBy(KnownTypes.NameOf, StringComparer.Ordinal);

    /// <summary>Lists the application's exceptions that a class makes itself.</summary>
    public static IEnumerable<Type> ExceptionsOf(GrainClass grain) =>
        CalledBy(grain)
            .OfType<ConstructorInfo>()
            .Select(static constructor => constructor.DeclaringType!)
            .Where(static type =>
                type.IsAssignableTo(typeof(Exception))
                && !type.IsGenericType
                && !TypeNames.IsOfPlatform(type)
                && !TypeNames.IsOurs(type)
            )
            .Distinct()
            .OrderBy(static type => type.FullName, StringComparer.Ordinal);

    private static IEnumerable<MethodBase> CalledBy(GrainClass grain) =>
        TypeNames
            .AncestorsOf(grain.Type)
            .TakeWhile(static ancestor => !TypeNames.IsOurs(ancestor))
            .SelectMany(static ancestor => CalledIn(ancestor, ancestor.GenericTypeArguments));

    /// <summary>
    /// <c>Publish</c> is protected, so only a class and its nested types can call it. Those hold its lambdas and async
    /// methods.
    /// </summary>
    /// <param name="outerArguments">The type arguments of the grain class, which its nested types share.</param>
    private static IEnumerable<MethodBase> CalledIn(Type type, Type[] outerArguments)
    {
        Type[] arguments = [.. outerArguments, .. type.GetGenericArguments()[outerArguments.Length..]];
        var own =
            from method in type.GetMethods(TypeMember.Own | BindingFlags.Static)
            from instruction in ILInstruction.Decode(method.GetMethodBody()?.GetILAsByteArray() ?? [])
            where instruction.Code.OperandType == OperandType.InlineMethod
            select type.Module.ResolveMethod(instruction.Operand, arguments, method.GetGenericArguments())!;
        return own.Concat(type.GetNestedTypes(TypeMember.Own).SelectMany(nested => CalledIn(nested, outerArguments)));
    }
}
