using System.Reflection;
using System.Reflection.Emit;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Finds the classes of a grain's events in its calls of <c>Publish</c>, to describe them to clients.</summary>
/// <remarks>
/// An event that is passed as an <see cref="object"/>, or through a generic method, is missed. So nothing that replicas
/// agree on may use this list.
/// </remarks>
internal static class PublishedTypes
{
    /// <summary>Lists the declared classes, the cases of unions, and the classes derived from those, sorted by name.</summary>
    public static IEnumerable<Type> Of(GrainClass grain) =>
        TypeNames
            .AncestorsOf(grain.Type)
            .TakeWhile(static ancestor => !TypeNames.IsOurs(ancestor))
            .SelectMany(static ancestor => DeclaredIn(ancestor, ancestor.GenericTypeArguments))
            .Where(static declared => !declared.ContainsGenericParameters)
            .Distinct()
            .SelectMany(declared => grain.Codecs.EventsOf(declared))
            .Select(static one => one.Type)
            .Where(type => !UnionCase.IsUnion(type) || grain.Codecs.FindPlainCase(type) is not null)
            .Where(type => !type.IsAbstract && grain.Codecs.Of(type).Problem is null)
            .Distinct()
            .OrderBy(KnownTypes.NameOf, StringComparer.Ordinal);

    /// <summary>
    /// <c>Publish</c> is protected, so only a class and its nested types can call it. Those hold its lambdas and async
    /// methods.
    /// </summary>
    /// <param name="outerArguments">The type arguments of the grain class, which its nested types share.</param>
    private static IEnumerable<Type> DeclaredIn(Type type, Type[] outerArguments)
    {
        Type[] arguments = [.. outerArguments, .. type.GetGenericArguments()[outerArguments.Length..]];
        var own =
            from method in type.GetMethods(TypeMember.Own | BindingFlags.Static)
            from instruction in ILInstruction.Decode(method.GetMethodBody()?.GetILAsByteArray() ?? [])
            where instruction.Code.OperandType == OperandType.InlineMethod
            let called = type.Module.ResolveMethod(instruction.Operand, arguments, method.GetGenericArguments())!
            where
                called is { Name: "Publish", DeclaringType: { } owner }
                && TypeNames.IsOurs(owner)
                && owner.IsAssignableTo(typeof(IGrainInstance))
            select called.GetGenericArguments()[0];
        return own.Concat(type.GetNestedTypes(TypeMember.Own).SelectMany(nested => DeclaredIn(nested, outerArguments)));
    }
}
