namespace OrleansPbft.ReplicatedGrains;

/// <summary>One of the types that a union can hold.</summary>
/// <param name="Name">Its discriminator.</param>
/// <param name="Type">The type, without <see cref="Nullable{T}"/>.</param>
/// <param name="Parameter">The parameter of the union's constructor, which declares the case.</param>
internal sealed record UnionCase(string Name, Type Type, ParameterInfo Parameter)
{
    /// <summary>The member that has the value.</summary>
    /// <remarks>Each case has its own, so that a path such as <c>pet.cat.name</c> in a history has only one meaning.</remarks>
    public string Key { get; } = JsonNamingPolicy.CamelCase.ConvertName(Name);

    /// <summary>True for what <c>union</c> declares: a struct with cases, whose only field refers to its value.</summary>
    /// <remarks>A hand-written union with typed fields is stored by those fields, like any other type.</remarks>
    public static bool IsUnion(Type type) =>
        type is { IsValueType: true, IsExplicitLayout: false }
        && type.IsDefined(typeof(UnionAttribute), inherit: false)
        && type.GetFields(TypeMember.Own) is [var value]
        && value.FieldType == typeof(object)
        && !value.IsDefined(typeof(NonSerializedAttribute))
        && Of(type).Any();

    /// <summary>Lists the cases in the order of their declaration. Two type arguments may give the same case.</summary>
    public static IEnumerable<UnionCase> Of(Type union) =>
        (
            from constructor in union.GetConstructors()
            orderby constructor.MetadataToken
            where constructor.GetParameters().Length == 1
            let parameter = constructor.GetParameters()[0]
            let type = Plain(parameter.ParameterType)
            where Codecs.CanBeTypeArgument(type)
            let declared = Plain(Annotation.DefinitionOf(constructor).GetParameters()[0].ParameterType)
            select new UnionCase(NameOf(declared.IsGenericParameter ? type : declared), type, parameter)
        ).DistinctBy(static one => one.Type);

    /// <summary>True if the declaration lets the union be null.</summary>
    /// <param name="union">The annotation of the place that has the union.</param>
    public bool AllowsNull(Annotation union) =>
        Nullable.GetUnderlyingType(Parameter.ParameterType) is not null
        || (!Type.IsValueType && !Annotation.Of(Parameter, union).IsNeverNull);

    private static Type Plain(Type type) =>
        type.IsByRef ? Plain(type.GetElementType()!) : Nullable.GetUnderlyingType(type) ?? type;

    /// <summary>Leaves out the union's type parameters, so <c>Some&lt;T&gt;</c> keeps its name for any argument.</summary>
    private static string NameOf(Type type)
    {
        var name = type.IsArray ? nameof(Array) : TypeNames.DescribeByAlias(type).Split('<')[0];
        Type[] parts = type.IsArray ? [type.GetElementType()!] : type.GetGenericArguments();
        var known = parts.Where(static part => !part.IsGenericParameter).Select(static part => NameOf(Plain(part)));
        return string.Join("And", known) is [_, ..] arguments ? $"{name}Of{arguments}" : name;
    }
}

/// <inheritdoc cref="CaseHolder{TUnion, TCase}"/>
internal interface ICaseHolder
{
    object? Value { get; }

    ICaseHolder With(object value);
}

/// <summary>Stands for one case of a union, as a derived class with one member would.</summary>
internal readonly struct CaseHolder<TUnion, TCase>(TCase value) : ICaseHolder
{
    private readonly TCase _value = value;

    public object? Value => _value;

    public ICaseHolder With(object value) => new CaseHolder<TUnion, TCase>((TCase)value);
}
