namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Creates a new object of a type, from which a reader takes the members that its input lacks. The constructor never
/// receives a value that was read, so it can neither change nor refuse one.
/// </summary>
internal sealed class MemberDefaults
{
    private readonly ConstructorInvoker? _constructor; // null for a struct without constructors
    private readonly object?[] _arguments;
    private readonly HashSet<string> _required;

    private MemberDefaults(Type type, ConstructorInfo? constructor)
    {
        var parameters = constructor?.GetParameters() ?? [];
        _constructor = constructor is null ? null : ConstructorInvoker.Create(constructor);
        _arguments = Array.ConvertAll(parameters, static parameter =>
            parameter is { HasDefaultValue: true, DefaultValue: not null } ? DefaultOf(parameter) : null
        );
        var setsRequired = constructor?.IsDefined(typeof(SetsRequiredMembersAttribute)) == true;
        _required =
        [
            .. parameters
                .Where(static parameter => !parameter.HasDefaultValue)
                .Select(static parameter => TypeMember.Normalize(parameter.Name!)),
            .. type.GetMembers(TypeMember.AnyInstance)
                .Where(member =>
                    !setsRequired && member is not Type && member.IsDefined(typeof(RequiredMemberAttribute))
                )
                .Select(static member => TypeMember.Normalize(member.Name)),
        ];
    }

    /// <summary>Returns null if the type has no constructor that works without real arguments.</summary>
    public static MemberDefaults? Of(Type type)
    {
        if (type.IsAbstract)
            return null;
        var constructor = type.GetConstructor(TypeMember.AnyInstance, [])
            ?? PositionalRecord.FindPlainConstructor(type);
        return constructor is not null || (type.IsValueType && type.GetConstructors(TypeMember.AnyInstance) is [])
            ? new(type, constructor)
            : null;
    }

    /// <summary>False for a <c>required</c> member, and for a record's parameter without a default value.</summary>
    public bool Has(TypeMember member) => !_required.Contains(member.Declared);

    public T Create<T>() => _constructor is null ? default! : (T)_constructor.Invoke(_arguments.AsSpan());

    /// <summary>
    /// Returns a parameter's default value in the parameter's type. Reflection reports null for the <c>default</c> of a
    /// struct, and a plain number for a nullable enum.
    /// </summary>
    public static object? DefaultOf(ParameterInfo parameter) =>
        Nullable.GetUnderlyingType(parameter.ParameterType) is { } inner
            ? (
                inner.IsEnum && parameter.DefaultValue is { } number
                    ? Enum.ToObject(inner, number)
                    : parameter.DefaultValue
            )
            : parameter.DefaultValue
                ?? (parameter.ParameterType.IsValueType ? Activator.CreateInstance(parameter.ParameterType) : null);
}
