using System.Diagnostics;

namespace OrleansPbft.ReplicatedGrains;

/// <inheritdoc cref="UnionCodec{T}"/>
internal interface IUnionCodec : IObjectCodec
{
    /// <summary>The cases, in the order of <see cref="IObjectCodec.Derived"/>.</summary>
    IReadOnlyList<UnionCase> Cases { get; }

    /// <summary>Gets what a union holds, and its case. The case is null if the union is null, or holds another type.</summary>
    (UnionCase? Case, object? Value) Open(object union);

    /// <summary>Makes the union that holds a value of one of its cases.</summary>
    object Close(object value);
}

/// <summary>A union, as in <c>{"$type":"Cat","cat":{…}}</c>, or as null if it holds nothing. No constructor or getter runs.</summary>
/// <remarks>
/// Schemas, histories and OpenAPI see an abstract class, with a <see cref="CaseHolder{TUnion, TCase}"/> as the derived
/// class of each case.
/// </remarks>
internal sealed class UnionCodec<T> : Codec<T>, IUnionCodec
    where T : struct
{
    private readonly UnionCase[] _cases;
    private readonly (string Name, IObjectCodec Codec)[] _derived;
    private readonly ICaseHolder[] _holders;
    private readonly int[] _narrowestFirst;

    public UnionCodec(Codecs codecs)
    {
        _cases = [.. UnionCase.Of(Type)];
        _derived = Array.ConvertAll(_cases, one => (one.Name, CreateHolderCodec(one, codecs)));
        _holders = Array.ConvertAll(_derived, static one => (ICaseHolder)Activator.CreateInstance(one.Codec.Type)!);
        _narrowestFirst =
        [
            .. Enumerable
                .Range(0, _cases.Length)
                .OrderByDescending(index => _cases.Count(other => _cases[index].Type.IsAssignableTo(other.Type))),
        ];
        Members = new MemberSet<T>([], codecs);
        Problem = ForeignSerialization.FindHookProblem(Type) ?? FindAmbiguity();
    }

    public IReadOnlyList<UnionCase> Cases => _cases;

    public MemberSet Members { get; }

    public IReadOnlyList<(string Name, IObjectCodec Codec)> Derived => _derived;

    public bool IsAbstract => true;

    public override string? Problem { get; }

    public override IEnumerable<(string Step, Codec Codec)> Children =>
        _derived.Select(static one => ("", (Codec)one.Codec));

    public override string Shape =>
        $"union {TypeNames.Describe(Type)}({string.Join(", ", _cases.Select(static one => $"{one.Name}: {TypeNames.Describe(one.Type)}"))})";

    // A struct is boxed in the union, where an interface can change it.
    protected override bool IsWritable =>
        Array.Exists(_cases, static one => one.Type is { IsValueType: true, IsPrimitive: false });

    public override bool IsNull(T value) => ValueOf(value) is null;

    public (UnionCase? Case, object? Value) Open(object union) =>
        ValueOf((T)union) is { } value ? (_cases.ElementAtOrDefault(IndexOf(value)), value) : default;

    public object Close(object value) => Create(value);

    public override void WriteValue(ref ValueEncoder encoder, T value)
    {
        RequireSupported();
        if (ValueOf(value) is not { } held)
            encoder.Pack.WriteNil();
        else if (IndexOf(held) is >= 0 and var index)
            _derived[index].Codec.WriteDerived(ref encoder, _holders[index].With(held), _cases[index].Name);
        else
            throw new CodecException($"holds a {TypeNames.Describe(held.GetType())}, which is none of its cases.");
    }

    public override T ReadValue(ref ValueDecoder decoder)
    {
        RequireSupported();
        var name = decoder.Next == MessagePackType.Map && decoder.TryPeekDiscriminator(out var found) ? found : null;
        var index = Array.FindIndex(_cases, one => one.Name == name);
        if (index < 0)
            throw new CodecException(
                $"must be an object with a {MemberSet.Discriminator} that is one of: {string.Join(", ", _cases.Select(static one => one.Name))}."
            );
        return ((ICaseHolder)_derived[index].Codec.ReadDerived(ref decoder)).Value is { } held
            ? Create(held)
            : throw new CodecException(
                $"has null as its '{_cases[index].Key}'. A null union has no case, so write only null."
            );
    }

    public override T Copy(ref ValueCopier copier, T value)
    {
        if (Problem is not null)
            return copier.GiveUp<T>();
        if (ValueOf(value) is not { } held)
            return default;
        return IndexOf(held) is >= 0 and var index
            ? Create(((ICaseHolder)_derived[index].Codec.CopyObject(ref copier, _holders[index].With(held))!).Value)
            : copier.GiveUp<T>();
    }

    public override bool Matches(T snapshot, T value)
    {
        var (before, now) = (ValueOf(snapshot), ValueOf(value));
        if (before is null || now is null)
            return before == now;
        return IndexOf(now) is >= 0 and var index
            && IndexOf(before) == index
            && _derived[index].Codec.MatchesObject(_holders[index].With(before), _holders[index].With(now));
    }

    void IObjectCodec.WriteDerived(ref ValueEncoder encoder, object value, string discriminator) => throw NotDerived();

    object IObjectCodec.ReadDerived(ref ValueDecoder decoder) => throw NotDerived();

    protected override T ReadNull(ref ValueDecoder decoder)
    {
        decoder.Allocate(TokenBytes);
        decoder.Pack.TryReadNil();
        return default;
    }

    private static UnreachableException NotDerived() => new("Codecs lists no union as a derived type.");

    /// <summary>Reads the only field, as <see cref="UnionCase.IsUnion"/> has checked.</summary>
    private static object? ValueOf(T union) => Unsafe.As<T, object?>(ref union);

    private static T Create(object? value)
    {
        var union = default(T);
        Unsafe.As<T, object?>(ref union) = value;
        return union;
    }

    private static IObjectCodec CreateHolderCodec(UnionCase one, Codecs codecs)
    {
        var holder = typeof(CaseHolder<,>).MakeGenericType(typeof(T), one.Type);
        TypeMember[] members =
        [
            new(holder.GetFields(TypeMember.Own).Single(), one.Key, one.Key, one.Key, IsIgnored: false)
            {
                Parameter = one.Parameter,
            },
        ];
        return (IObjectCodec)Codecs.Make(typeof(ObjectCodec<>), [holder], codecs, null, members);
    }

    private int IndexOf(object value)
    {
        // .NET takes an int[] for an instance of uint[] too, so the exact type comes first.
        var type = value.GetType();
        foreach (var index in _narrowestFirst)
        {
            if (_cases[index].Type == type)
                return index;
        }

        return _narrowestFirst.FirstOrDefault(index => type.IsAssignableTo(_cases[index].Type), -1);
    }

    /// <summary>A collection behind an interface is read back as another class, which may belong to another case.</summary>
    private string? FindAmbiguity() =>
        (
            from first in _cases
            from second in _cases
            where first != second
            let elements = first.Type.IsInterface && TypeNames.IsOfPlatform(first.Type)
                ? first
                    .Type.GetInterfaces()
                    .Append(first.Type)
                    .FirstOrDefault(static one => one.Name == typeof(IEnumerable<>).Name)
                : null
            where first.Key == second.Key || second.Type.IsAssignableTo(elements)
            select $"is a union whose cases {TypeNames.Describe(first.Type)} and {TypeNames.Describe(second.Type)} could not be told apart when they are read. Put one of them into a record of its own."
        ).FirstOrDefault();
}
