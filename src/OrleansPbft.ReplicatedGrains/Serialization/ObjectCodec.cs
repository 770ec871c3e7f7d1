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

    public ObjectCodec(Type type, Codecs codecs)
        : base(type)
    {
        var all = Member.Of(type, static owner => owner == typeof(object)).ToArray();
        _members = new(all.Where(static member => !member.IsIgnored), codecs);
        _hasIgnored = all.Length > _members.Members.Length;
        _isMutable = !type.IsValueType && _members.Members.Any(static member => !member.Field.IsInitOnly);
        _hasIdentity = !type.IsValueType && !TypeNames.IsOfPlatform(type) && !HasValueEquality(type);
        _isImmutable = type.IsDefined(typeof(ImmutableAttribute), inherit: false);
        _constructor = type.GetConstructors(Member.AnyInstance)
            .Where(one => one.GetParameters().All(parameter => IndexOf(parameter) >= 0 || parameter.HasDefaultValue))
            .OrderBy(static one => one.GetParameters().Length)
            .ThenBy(static one => one.MetadataToken)
            .FirstOrDefault();
        _derived = new(() => [.. codecs.DerivedFrom(type).Select(one => (NameOf(one), (ObjectCodec)codecs.Of(one)))]);
    }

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
        var (name, codec) =
            value.GetType() == Type
                ? (null, this)
                : Array.Find(_derived.Value, one => one.Codec.Type == value.GetType());
        if (codec is null)
        {
            throw new CodecException(
                $"is a {TypeNames.Describe(value.GetType())}, which could not be found again. Declare that class beside {TypeNames.Describe(Type)} or beside the grain, without type parameters."
            );
        }

        writer.RequireMemory(codec == this ? 0 : MemorySize.OfObject(codec.Type));
        writer.ReadingRunsCode |= codec._hasIgnored;
        if (codec._isImmutable)
        {
            writer.WriteImmutable(() => codec._members.Write(writer, value, name));
            return;
        }

        if (codec._isMutable || codec._hasIdentity)
            writer.Own(value);
        codec._members.Write(writer, value, name);
    }

    public override object Read(ValueReader reader, JsonElement json)
    {
        Require(json, JsonValueKind.Object);
        var codec = this;
        if (json.TryGetProperty(MemberSet.Discriminator, out var name))
        {
            var text =
                name.ValueKind == JsonValueKind.String ? ValueReader.Text(name, static one => one.GetString()) : null;
            codec = Array.Find(_derived.Value, one => one.Name == text).Codec;
        }

        if (codec is null or { Type.IsAbstract: true })
            throw new CodecException(
                $"needs a {MemberSet.Discriminator} that is one of: {string.Join(", ", _derived.Value.Select(static one => one.Name))}."
            );
        GrainMeter.Allocate(codec == this ? 0 : MemorySize.OfObject(codec.Type));
        var values = codec._members.Read(reader, json);
        var created = codec.Create(values);
        codec._members.Assign(created, values);
        return created;
    }

    /// <summary>A constructor runs only to give defaults to the fields that have no value.</summary>
    private object Create(object?[] values)
    {
        var missing = Array.FindIndex(values, static value => value is Missing);
        if (missing < 0 && !_hasIgnored)
            return RuntimeHelpers.GetUninitializedObject(Type);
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

    private static bool HasValueEquality(Type type) =>
        type.GetMethod(nameof(Equals), [typeof(object)])?.DeclaringType != typeof(object)
        && type.GetMethods(BindingFlags.Public | BindingFlags.Static | BindingFlags.FlattenHierarchy)
            .Any(static one => one.Name == "op_Equality");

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
