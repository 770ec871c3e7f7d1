namespace OrleansPbft.ReplicatedGrains;

/// <summary>What <see cref="CallDigest"/> must know of a type, or of a list of parameters, to leave out defaults.</summary>
internal sealed class ArgumentShape
{
    private static readonly ConditionalWeakTable<object, ArgumentShape> Known = [];
    private static readonly byte[][] EmptyValues =
    [
        [.. "\"\""u8],
        [.. "[]"u8],
        [.. "{}"u8],
    ];

    /// <summary>The members of an object by name, with the JSON of their defaults; null for other types.</summary>
    public Dictionary<string, (Codec Codec, byte[][] Defaults)>? Members { get; private init; }

    /// <inheritdoc cref="IObjectCodec.Derived"/>
    public IReadOnlyList<(string Name, IObjectCodec Codec)> Derived { get; private init; } = [];

    /// <summary>The type of a list's elements; null for other types.</summary>
    public Codec? Element { get; private init; }

    /// <summary>The type of a dictionary's values; null for other types.</summary>
    public Codec? Value { get; private init; }

    public static ArgumentShape Of(GrainMethod method) => Known.GetValue(method, Create);

    public static ArgumentShape? Of(Codec? codec) => codec is null ? null : Known.GetValue(codec, Create);

    private static ArgumentShape Create(object source)
    {
        var budget = GrainMeter.Use(null); // a call's steps must not depend on whether the result was cached
        try
        {
            return source switch
            {
                GrainMethod method => new()
                {
                    Members = method.Parameters.ToDictionary(
                        static entry => entry.Parameter.Name!,
                        static entry => (entry.Codec, Encode(entry.Codec, entry.Parameter))
                    ),
                },
                IObjectCodec owner => new()
                {
                    Members = owner
                        .Members.Members.Zip(owner.Members.FieldCodecs)
                        .ToDictionary(
                            static entry => entry.First.Name,
                            entry => (entry.Second, DefaultsOf(owner.Type, entry.First, entry.Second))
                        ),
                    Derived = owner.Derived,
                },
                _ => ((Codec)source).Children.ToArray() switch
                {
                    [("", var inner)] => Create(inner),
                    [var element] => new() { Element = element.Codec },
                    [_, var value] => new() { Value = value.Codec },
                    _ => new(),
                },
            };
        }
        finally
        {
            GrainMeter.Use(budget);
        }
    }

    /// <summary>Only running an initializer would tell its value. So it is assumed to be null, zero or empty.</summary>
    private static byte[][] DefaultsOf(Type owner, TypeMember member, Codec codec)
    {
        var parameter = owner
            .GetConstructors(TypeMember.AnyInstance)
            .OrderBy(static constructor => constructor.MetadataToken)
            .SelectMany(static constructor => constructor.GetParameters())
            .FirstOrDefault(parameter =>
                parameter.HasDefaultValue
                && parameter.ParameterType == codec.Type
                && TypeMember.Normalize(parameter.Name!) == member.Declared
            );
        return
            parameter is null
            && !codec.Type.IsValueType
            && new NullabilityInfoContext().Create(member.Field).ReadState == NullabilityState.NotNull
            ? EmptyValues
            : Encode(codec, parameter);
    }

    /// <summary>Encodes the default that a parameter declares, or else that of the type.</summary>
    private static byte[][] Encode(Codec codec, ParameterInfo? parameter)
    {
        var value = parameter is { HasDefaultValue: true, DefaultValue: not null }
            ? MemberDefaults.DefaultOf(parameter)
            : Array.CreateInstance(codec.Type, 1).GetValue(0);
        try
        {
            return [ValueWriter.ToJson(codec, value, "A default").ToArray()];
        }
        catch (OperationRejectedException)
        {
            return []; // no caller can send this value either
        }
    }
}
