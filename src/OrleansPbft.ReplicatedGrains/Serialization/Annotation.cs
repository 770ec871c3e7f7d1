namespace OrleansPbft.ReplicatedGrains;

/// <summary>The nullability that a declaration gives a type, and that type's element or type arguments.</summary>
/// <remarks>
/// <see cref="NullabilityInfoContext"/> cannot tell <c>T</c> from <c>T?</c>, and so knows nothing of the members of
/// <c>Page&lt;string&gt;</c> or of a tuple. This type reads the compiler's attributes, as Roslyn's
/// "Nullable Metadata" specifies them.
/// </remarks>
internal sealed record Annotation(bool IsNeverNull, Annotation[] Parts)
{
    private const byte NotAnnotated = 1;

    /// <summary>What code without nullable annotations declares.</summary>
    public static Annotation Unknown { get; } = new(false, []);

    public Annotation this[int part] => part < Parts.Length ? Parts[part] : Unknown;

    public static Annotation Of(ParameterInfo parameter) => Of(parameter, Unknown);

    /// <summary>Gets the annotation of a parameter of a type that has the annotation <paramref name="owner"/>.</summary>
    public static Annotation Of(ParameterInfo parameter, Annotation owner)
    {
        var method = DefinitionOf((MethodBase)parameter.Member);
        var declared = method.GetParameters()[parameter.Position];
        var read = Read(declared.ParameterType, FlagsOf(declared.CustomAttributes, method), owner);
        return read with { IsNeverNull = read.IsNeverNull && !AdmitsNull(declared) };
    }

    /// <summary>Gets the annotation of a field of an object that has this annotation.</summary>
    /// <param name="type">The object's class, which may have inherited the field.</param>
    public Annotation OfField(Type type, FieldInfo field)
    {
        var definition = type.IsGenericType ? type.GetGenericTypeDefinition() : type;
        if (type != field.DeclaringType)
            return Read(definition.BaseType!, FlagsOf(definition.CustomAttributes, definition), this)
                .OfField(type.BaseType!, field);
        var declared = DefinitionOf(field);
        var flags = TypeNames.IsOfPlatform(type) ? [NotAnnotated] : FlagsOf(declared.CustomAttributes, definition);
        var read = Read(declared.FieldType, flags, this);
        return read with { IsNeverNull = read.IsNeverNull && !MayStayNull(declared) };
    }

    /// <summary>Gets the property of a backing field, whose annotation that field has; null for another field.</summary>
    public static PropertyInfo? PropertyOf(FieldInfo field) =>
        field.Name.Split('<', '>') is [_, var name, "k__BackingField"]
            ? field.DeclaringType!.GetProperty(name, TypeMember.Own)
            : null;

    public override string ToString() => $"{(IsNeverNull ? '!' : '?')}<{string.Concat<Annotation>(Parts)}>";

    /// <summary>Gets a member of a generic type as it is declared, with type parameters.</summary>
    public static T DefinitionOf<T>(T member)
        where T : MemberInfo =>
        member.DeclaringType!.IsConstructedGenericType
            ? (T)member.DeclaringType.GetGenericTypeDefinition().GetMemberWithSameMetadataDefinitionAs(member)
            : member;

    private static bool AdmitsNull(ICustomAttributeProvider? declared) =>
        declared is not null
        && (
            declared.IsDefined(typeof(AllowNullAttribute), false)
            || declared.IsDefined(typeof(MaybeNullAttribute), false)
        );

    private static bool MayStayNull(FieldInfo field) =>
        AdmitsNull(field)
        || (
            PropertyOf(field) is { } property
            && (AdmitsNull(property.GetMethod?.ReturnParameter) || AdmitsNull(property.SetMethod?.GetParameters()[^1]))
        );

    /// <summary>Gets a flag for each part of a declared type, or one flag for all parts.</summary>
    private static byte[] FlagsOf(IEnumerable<CustomAttributeData> own, MemberInfo? context)
    {
        var flags = Find(own, nameof(NullableAttribute));
        for (; flags is null && context is not null; context = context.DeclaringType)
            flags = Find(context.CustomAttributes, nameof(NullableContextAttribute));
        return flags is IEnumerable<CustomAttributeTypedArgument> several
            ? [.. several.Select(static flag => (byte)flag.Value!)]
            : [flags as byte? ?? 0];

        // An assembly for an older framework declares these attributes itself.
        static object? Find(IEnumerable<CustomAttributeData> attributes, string name) =>
            attributes.FirstOrDefault(one => one.AttributeType.Name == name)?.ConstructorArguments[0].Value;
    }

    /// <param name="arguments">Its parts stand for the type parameters.</param>
    private static Annotation Read(Type declared, byte[] flags, Annotation arguments)
    {
        var next = 0;
        return ReadNext(declared);

        Annotation ReadNext(Type type)
        {
            var hasFlag =
                type.IsGenericParameter
                || !type.IsValueType
                || (type.IsGenericType && Nullable.GetUnderlyingType(type) is null);
            var isNeverNull = hasFlag && flags.ElementAtOrDefault(flags.Length == 1 ? 0 : next++) == NotAnnotated;
            if (!type.IsGenericParameter)
                return new(
                    isNeverNull,
                    Array.ConvertAll(type.IsArray ? [type.GetElementType()!] : type.GetGenericArguments(), ReadNext)
                );
            var argument = arguments[type.GenericParameterPosition];
            return argument with { IsNeverNull = isNeverNull && argument.IsNeverNull };
        }
    }
}
