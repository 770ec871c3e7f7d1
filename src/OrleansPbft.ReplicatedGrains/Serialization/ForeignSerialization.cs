using System.Runtime.Serialization;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Finds instructions for other serializers on which a type may rely. The codecs do not follow those instructions, so
/// they refuse the type (docs/internals/values.md#lossless-serialization).
/// </summary>
internal static class ForeignSerialization
{
    private static readonly Type[] HookAttributes =
    [
        typeof(OnSerializingAttribute),
        typeof(OnSerializedAttribute),
        typeof(OnDeserializingAttribute),
        typeof(OnDeserializedAttribute),
    ];

    private static readonly Type[] HookInterfaces =
    [
        typeof(IDeserializationCallback),
        typeof(IJsonOnSerializing),
        typeof(IJsonOnSerialized),
        typeof(IJsonOnDeserializing),
        typeof(IJsonOnDeserialized),
    ];

    /// <summary>Names the attribute that hides a field or property from another serializer; null if there is none.</summary>
    public static string? FindIgnoreMark(MemberInfo? member) =>
        member?.CustomAttributes.FirstOrDefault(IsIgnoreMark)?.AttributeType.Name[..^nameof(Attribute).Length];

    /// <summary>Describes a type's serialization hook as a <see cref="Codec.Problem"/>; null if it has none.</summary>
    public static string? FindHookProblem(Type type) =>
        TypeNames
            .AncestorsOf(type)
            .Where(static owner => !TypeNames.IsOfPlatform(owner))
            .SelectMany(HooksOf)
            .Min(StringComparer.Ordinal)
            is { } hook
            ? $"has the serialization hook {hook}, which would never be called. Remove it. Store what it computes, or compute that in a property."
            : null;

    /// <summary>Goes by the name, so that the attribute of Newtonsoft.Json counts too.</summary>
    private static bool IsIgnoreMark(CustomAttributeData attribute) =>
        attribute.AttributeType.Name is nameof(JsonIgnoreAttribute) or nameof(IgnoreDataMemberAttribute)
        && !attribute.NamedArguments.Any(static condition =>
            condition.TypedValue.Value
                is (int)JsonIgnoreCondition.Never
                    or (int)JsonIgnoreCondition.WhenWritingDefault
                    or (int)JsonIgnoreCondition.WhenWritingNull
        );

    private static IEnumerable<string> HooksOf(Type owner) =>
        owner
            .GetMethods(TypeMember.Own)
            .Where(static method => HookAttributes.Any(method.IsDefined))
            .Select(method => $"{TypeNames.Describe(owner)}.{method.Name}")
            .Concat(HookInterfaces.Where(owner.IsAssignableTo).Select(static contract => contract.Name))
            .Concat(
                owner
                    .GetCustomAttributes<SerializationCallbacksAttribute>()
                    .Select(static callbacks => callbacks.HookType.Name)
            );
}
