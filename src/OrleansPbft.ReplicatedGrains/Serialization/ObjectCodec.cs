using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A class, record, struct or tuple, by its fields. A derived type also writes its name.</summary>
internal sealed class ObjectCodec : Codec
{
    private readonly MemberSet _members;
    private readonly Lazy<(string Name, ObjectCodec Codec)[]> _derived;
    private readonly ConstructorInfo? _constructor;
    private readonly bool _hasIgnored;
    private readonly bool _isMutable;
    private readonly bool _isImmutable;
    private readonly bool _hasIdentity;

    /// <param name="bases">The types that stand for it, with their derived ones; null for the type itself.</param>
    public ObjectCodec(Type type, Codecs codecs, Type[]? bases = null)
        : base(type)
    {
        var all = Member.Of(type, static owner => owner == typeof(object)).ToArray();
        _members = new(
            all.Where(codecs.Keeps),
            codecs,
            Member.RetiredBy(type, static owner => owner == typeof(object))
        );
        _hasIgnored = all.Length > _members.Members.Length;
        _isMutable = !type.IsValueType && _members.Members.Any(static member => !member.Field.IsInitOnly);
        _hasIdentity = !type.IsValueType && !TypeNames.IsOfPlatform(type) && !ValueEquality.HoldsFor(type);
        _isImmutable = type.IsDefined(typeof(ImmutableAttribute), inherit: false);
        _constructor = type.GetConstructors(Member.AnyInstance)
            .Where(one => one.GetParameters().All(parameter => IndexOf(parameter) >= 0 || parameter.HasDefaultValue))
            .OrderBy(static one => one.GetParameters().Length)
            .ThenBy(static one => one.MetadataToken)
            .FirstOrDefault();
        _derived = new(() =>
            [
                .. (
                    bases
                        ?.SelectMany(codecs.ClassesFor)
                        .Distinct()
                        .OrderBy(static one => one.FullName, StringComparer.Ordinal)
                    ?? codecs.DerivedFrom(type)
                ).Select(one => (NameOf(one), (ObjectCodec)codecs.Of(one))),
            ]
        );
    }

    public MemberSet Members => _members;

    /// <summary>The types that can stand for it, each with its discriminator.</summary>
    public IReadOnlyList<(string Name, ObjectCodec Codec)> Derived => _derived.Value;

    public override string? Problem =>
        _members.Problem
        ?? _derived
            .Value.CountBy(static one => one.Name)
            .Where(static one => one.Value > 1)
            .Select(static one => $"has two derived types {one.Key}. Give one of them an [Alias].")
            .FirstOrDefault()
        ?? (
            Type.IsAbstract && _derived.Value.Length == 0
                ? $"is of the type {TypeNames.Describe(Type)}, of which no class is known. Use a class, or mark the field [NonSerialized] if it need not be kept."
                : null
        );

    public override IEnumerable<(string Step, Codec Codec)> Children =>
        _members.Children.Concat(_derived.Value.Select(static one => ($" ({one.Name})", (Codec)one.Codec)));

    public override string? Shape =>
        TypeNames.IsOfPlatform(Type)
            ? null
            : $"{TypeNames.Describe(Type)} {_members.Shape}{string.Concat(_derived.Value.Select(static one => $" or {one.Name}: {one.Codec.Type.Name}"))}";

    public override void Write(ValueWriter writer, object value)
    {
        var (name, codec) = value.GetType() == Type ? (null, this) : FindDerived(value.GetType());
        if (codec is null)
        {
            throw new CodecException(
                $"is a {TypeNames.Describe(value.GetType())}, which could not be found again. Declare that class beside {TypeNames.Describe(Type)} or beside the grain, without type parameters."
            );
        }

        writer.RequireMemory(codec == this ? 0 : MemorySize.OfObject(codec.Type));
        writer.ReadingRunsCode |= codec._hasIgnored;
        if (!codec._isImmutable && (codec._isMutable || codec._hasIdentity))
            writer.Own(value);
        writer.ImmutableDepth += codec._isImmutable ? 1 : 0;
        codec._members.Write(writer, value, name);
        writer.ImmutableDepth -= codec._isImmutable ? 1 : 0;
    }

    public override object Read(ValueReader reader, ref Utf8JsonReader json)
    {
        Require(json.TokenType == JsonTokenType.StartObject);
        var codec = _derived.Value.Length > 0 ? FindCodec(json) : this;
        if (codec is null or { Type.IsAbstract: true })
            throw new CodecException(
                $"needs a {MemberSet.Discriminator} that is one of: {string.Join(", ", _derived.Value.Select(static one => one.Name))}."
            );
        GrainMeter.Allocate(codec == this ? 0 : MemorySize.OfObject(codec.Type));
        var values = codec._members.Read(reader, ref json, isDerived: codec != this);
        var created = codec.Create(values);
        codec._members.Assign(created, values);
        return created;
    }

    /// <summary>Looks ahead for the name of a derived type. Returns null if that is unknown.</summary>
    private ObjectCodec? FindCodec(Utf8JsonReader json)
    {
        while (json.Read() && json.TokenType == JsonTokenType.PropertyName)
        {
            var isDiscriminator = ValueReader.Text(ref json) == MemberSet.Discriminator;
            json.Skip();
            if (!isDiscriminator)
                continue;
            var name = json.TokenType == JsonTokenType.String ? ValueReader.Text(ref json) : null;
            return Array.Find(_derived.Value, one => one.Name == name).Codec;
        }

        return this;
    }

    private (string Name, ObjectCodec Codec) FindDerived(Type type) =>
        Array.Find(_derived.Value, one => one.Codec.Type == type);

    /// <summary>A constructor runs only to give defaults to the fields that have no value.</summary>
    private object Create(object?[] values)
    {
        var missing = Array.FindIndex(values, static value => value is Missing);
        return missing < 0 && !_hasIgnored ? RuntimeHelpers.GetUninitializedObject(Type) : Construct(values, missing);
    }

    private object Construct(object?[] values, int missing)
    {
        if (_constructor is null)
            return missing < 0 || Type.IsValueType
                ? RuntimeHelpers.GetUninitializedObject(Type)
                : throw Lacks(_members.Members[missing].Name);
        var arguments = Array.ConvertAll(_constructor.GetParameters(), parameter =>
        {
            var index = IndexOf(parameter);
            if (index >= 0 && values[index] is not Missing)
                return values[index];
            return parameter.HasDefaultValue ? parameter.DefaultValue : throw Lacks(_members.Members[index].Name);
        });
        return _constructor.Invoke(BindingFlags.DoNotWrapExceptions, binder: null, arguments, culture: null);
    }

    private static CodecException Lacks(string member) => new($"lacks the member '{member}', which has no default.");

    private int IndexOf(ParameterInfo parameter) =>
        Array.FindIndex(_members.Members, member =>
            member.Declared == Member.Normalize(parameter.Name!)
            && parameter.ParameterType.IsAssignableFrom(member.Field.FieldType)
        );

    private string NameOf(Type derived) =>
        Type.GetCustomAttributes<JsonDerivedTypeAttribute>()
            .FirstOrDefault(one => one.DerivedType == derived)
            ?.TypeDiscriminator?.ToString()
        ?? TypeNames.AliasOf(derived)
        ?? derived.Name;
}
