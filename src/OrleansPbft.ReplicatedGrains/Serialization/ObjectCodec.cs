namespace OrleansPbft.ReplicatedGrains;

/// <summary>An <see cref="ObjectCodec{T}"/>, as the codec of a base type sees it.</summary>
internal interface IObjectCodec
{
    Type Type { get; }

    MemberSet Members { get; }

    /// <summary>True if every value names one of the <see cref="Derived"/> types.</summary>
    bool IsAbstract { get; }

    /// <summary>The types that can stand for this type, each with its discriminator.</summary>
    IReadOnlyList<(string Name, IObjectCodec Codec)> Derived { get; }

    void WriteDerived(ref ValueEncoder encoder, object value, string discriminator);

    object ReadDerived(ref ValueDecoder decoder);

    object? CopyObject(ref ValueCopier copier, object? value);

    bool MatchesObject(object? snapshot, object? value);
}

/// <summary>A class, record, struct or tuple, by its fields. A derived type also writes its name.</summary>
internal sealed class ObjectCodec<T> : Codec<T>, IObjectCodec
{
    private readonly MemberSet<T> _members;
    private readonly Lazy<(string Name, IObjectCodec Codec)[]> _derived;
    private readonly Lazy<MemberDefaults?> _defaults;
    private readonly Lazy<string?> _problem;
    private readonly bool _hasIgnored;
    private readonly bool _isMutable;
    private readonly bool _isImmutable;

    /// <param name="bases">The types that stand for it, with their derived ones; null for the type itself.</param>
    /// <param name="members">Null for the fields as they are declared.</param>
    public ObjectCodec(Codecs codecs, Type[]? bases, TypeMember[]? members = null)
    {
        var type = Type;
        var all = members ?? TypeMember.Of(type, static owner => owner == typeof(object)).ToArray();
        _members = new(
            all.Where(static member => !member.IsIgnored),
            codecs,
            TypeMember.RetiredBy(type, static owner => owner == typeof(object))
        );
        _hasIgnored = all.Any(static member => member.IsIgnored);
        IsAbstract = type.IsAbstract;
        _isMutable = !type.IsValueType && _members.Members.Any(static member => !member.Field.IsInitOnly);
        var hasIdentity = !type.IsValueType && !TypeNames.IsOfPlatform(type) && !ValueEquality.HoldsFor(type);
        _isImmutable = type.IsDefined(typeof(ImmutableAttribute), inherit: false);
        IsOwned = !_isImmutable && (_isMutable || hasIdentity);
        _defaults = new(() => MemberDefaults.Of(type));
        _problem = new(FindProblem);
        _derived = new(() =>
            [
                .. (
                    bases
                        ?.SelectMany(codecs.ClassesFor)
                        .Distinct()
                        .OrderBy(static derived => derived.FullName, StringComparer.Ordinal)
                    ?? codecs.DerivedFrom(type)
                ).Select(derived => (NameOf(derived), (IObjectCodec)codecs.Of(derived))),
            ]
        );
    }

    public MemberSet Members => _members;

    public IReadOnlyList<(string Name, IObjectCodec Codec)> Derived => _derived.Value;

    public bool IsAbstract { get; }

    public override bool IsOwned { get; }

    public override string? Problem => _problem.Value;

    public override IEnumerable<(string Step, Codec Codec)> Children =>
        _members.Children.Concat(_derived.Value.Select(static derived => ($" ({derived.Name})", (Codec)derived.Codec)));

    public override string? Shape =>
        TypeNames.IsOfPlatform(Type)
            ? null
            : $"{TypeNames.Describe(Type)} {_members.Shape}{string.Concat(_derived.Value.Select(static derived => $" or {derived.Name}: {derived.Codec.Type.Name}"))}";

    // A struct is copied when it is passed on, unless it is boxed as an interface.
    protected override bool IsWritable => _isMutable || Derived.Any(static derived => derived.Codec.Type.IsValueType);

    /// <summary>True if a reader would take a member of the declared type for the name of a derived type.</summary>
    private bool HasMemberLikeDiscriminator => _members.HasDiscriminator && _derived.Value.Length > 0;

    private string ConstructorRemedy =>
        $"Give {TypeNames.Describe(Type)} a constructor without parameters, which may be private.";

    public override void WriteValue(ref ValueEncoder encoder, T value)
    {
        RequireSupported();
        if (IsDeclared(value))
            WriteMembers(ref encoder, value, discriminator: null);
        else if (FindDerived(value) is (var name, { } codec))
            codec.WriteDerived(ref encoder, value!, name);
        else
            throw Unknown(value!.GetType());
    }

    public void WriteDerived(ref ValueEncoder encoder, object value, string discriminator)
    {
        RequireSupported();
        encoder.RequireMemory(MemorySize.OfObject(Type));
        WriteMembers(ref encoder, (T)value, discriminator);
    }

    public override T ReadValue(ref ValueDecoder decoder)
    {
        Require(decoder.Next == MessagePackType.Map);
        if (_derived.Value.Length > 0 && FindDerived(ref decoder) is { } codec)
            return (T)codec.ReadDerived(ref decoder);
        return IsAbstract ? throw NeedsDiscriminator() : ReadMembers(ref decoder, isDerived: false);
    }

    public object ReadDerived(ref ValueDecoder decoder)
    {
        decoder.Allocate(MemorySize.OfObject(Type));
        return ReadMembers(ref decoder, isDerived: true)!;
    }

    public override T? Copy(ref ValueCopier copier, T? value)
    {
        if (value is null)
            return value;
        if (!copier.IsMeasured && Problem is not null)
            return copier.GiveUp<T>();
        if (!IsDeclared(value))
            return FindDerived(value).Codec is { } codec ? (T?)codec.CopyObject(ref copier, value) : copier.GiveUp<T>();
        if (IsOwned)
            copier.Own(value);
        return _hasIgnored && !copier.IsSnapshot
            ? copier.GiveUp<T>()
            : _members.Copy(
                ref copier,
                value,
                copier.Recycler is { } recycler && !typeof(T).IsValueType
                    ? (T)recycler.NextObject(Type)
                    : CreateBlank(),
                TokenBytes + Bytes
            );
    }

    public override bool Matches(T? snapshot, T? value)
    {
        if (snapshot is null || value is null)
            return snapshot is null && value is null;
        if (!typeof(T).IsValueType && snapshot.GetType() != value.GetType())
            return false;
        return IsDeclared(snapshot)
            ? _members.Access.Matches(ref snapshot, ref value)
            : FindDerived(snapshot).Codec.MatchesObject(snapshot, value);
    }

    private static bool IsDeclared(T value) => typeof(T).IsValueType || value!.GetType() == typeof(T);

    private string? FindProblem() =>
        _members.Problem
        ?? ForeignSerialization.FindHookProblem(Type)
        ?? (
            _hasIgnored && !IsAbstract && _defaults.Value is null
                ? $"has a [NonSerialized] member, which nothing would initialize. {ConstructorRemedy}"
                : null
        )
        ?? (HasMemberLikeDiscriminator ? MemberSet.DiscriminatorProblem : null)
        ?? _derived
            .Value.CountBy(static derived => derived.Name)
            .Where(static derived => derived.Value > 1)
            .Select(static derived => $"has two derived types {derived.Key}. Give one of them an [Alias].")
            .FirstOrDefault()
        ?? (
            Type.IsAbstract && _derived.Value.Length == 0
                ? $"is of the type {TypeNames.Describe(Type)}, of which no class is known. {(Type.IsGenericType && !Type.IsInterface ? "If generic classes derive from it, declare it 'closed'. Otherwise use" : "Use")} a class, or mark the field [NonSerialized] if it need not be kept."
                : null
        );

    private T CreateBlank() => typeof(T).IsValueType ? default! : (T)RuntimeHelpers.GetUninitializedObject(Type);

    private void WriteMembers(ref ValueEncoder encoder, T value, string? discriminator)
    {
        if (encoder.Skipped?.Add(Type) is { } skipped)
            throw Outdated(skipped);
        encoder.ReadingRunsCode |= _hasIgnored;
        if (IsOwned)
            encoder.Own(value!);
        encoder.ImmutableDepth += _isImmutable ? 1 : 0;
        _members.Write(ref encoder, ref value, discriminator, encoder.KnownMembers?.GetValueOrDefault(_members));
        encoder.ImmutableDepth -= _isImmutable ? 1 : 0;
    }

    private T ReadMembers(ref ValueDecoder decoder, bool isDerived)
    {
        RequireSupported();
        var value = CreateBlank();
        var isRead = _members.Read(ref decoder, ref value, isDerived);
        return isRead is null && !_hasIgnored ? value : Construct(ref decoder, value, isRead);
    }

    /// <summary>Looks ahead for the name of a derived type. Returns null if the map has none.</summary>
    private IObjectCodec? FindDerived(ref ValueDecoder decoder)
    {
        if (!decoder.TryPeekDiscriminator(out var name))
            return null;
        if (Array.Find(_derived.Value, derived => derived.Name == name).Codec is { } codec)
            return codec;

        // Generated clients also name the base class.
        return decoder.Use == ValueUse.Json && !IsAbstract && name == Type.Name ? this : throw NeedsDiscriminator();
    }

    private (string Name, IObjectCodec Codec) FindDerived(T value)
    {
        foreach (var derived in _derived.Value)
        {
            if (derived.Codec.Type == value!.GetType())
                return derived;
        }

        return default;
    }

    /// <summary>Runs a constructor, only to give defaults to the fields that have no value.</summary>
    /// <param name="isRead">Which members of <paramref name="stored"/> have a value; null if all have.</param>
    private T Construct(ref ValueDecoder decoder, T stored, bool[]? isRead)
    {
        decoder.HasUsedDefaults = true;
        var missing = isRead is null ? null : _members.Members[Array.IndexOf(isRead, false)].Name;
        if (missing is not null && decoder.Reader.RequiresAllMembers)
            throw new CodecException($"lacks the member '{missing}', which the replicas' version does not send.");

        // The feed has every member of the grain's class, so a default would stand for a value that the grain lacks.
        if (missing is not null && decoder.Use == ValueUse.Feed)
            throw new CodecException(
                $"has no member '{missing}' in the grain's class. An upgrade may have renamed or retired it. Correct that name in {TypeNames.Describe(Type)}, or remove the member. A [JsonPropertyName] in the grain's class replaces the name. "
                    + "If the member is new, and a constructor or an initializer of its class reads the time, a random value or the caller, call the grain, so that it stores the member."
            );
        var defaults = _defaults.Value;
        for (var index = 0; index < isRead?.Length; index++)
        {
            var member = _members.Members[index];
            if (!isRead[index] && decoder.Reader.Unsent?.Includes(Type, member) == true)
                throw new CodecException(
                    $"lacks the member '{member.Name}', which its publisher has retired. Remove that member from {TypeNames.Describe(Type)}."
                );
            if (!isRead[index] && defaults?.Has(member) != true)
                throw Lacks(member.Name, decoder.Use);
        }

        var reads = IValueContext.Current?.EnvironmentReads;
        decoder.IsConstructing = true;
        var created = defaults!.Create<T>();
        decoder.IsConstructing = false;
        if (isRead is not null && IValueContext.Current?.EnvironmentReads != reads)
            NoteKnown(decoder.Reader.KnownMembers, isRead);
        for (var index = 0; index < isRead?.Length; index++)
        {
            if (!isRead[index])
                RequireOmissible(decoder.Reader, _members.Members[index], created);
        }

        _members.Move(ref stored, ref created, isRead);
        return created;
    }

    /// <summary>Refuses an omitted member whose default is not null, if its caller may have meant null.</summary>
    private static void RequireOmissible(ValueReader reader, TypeMember member, T created)
    {
        if (
            (reader.IsLiteral || reader.SkippedNulls?.Contains(member.Name) == true)
            && member.Field.GetValue(created) is not null
        )
            throw new CodecException(
                $"lacks the member '{member.Name}'. "
                    + (
                        reader.IsLiteral
                            ? "A signed call may leave out only what is null by default."
                            : "The caller has read a null for that member, which the default would replace. Update the program to the replicas' version. See 'pbft docs upgrades upgrade-the-callers'."
                    )
            );
    }

    /// <summary>Adds one object's stored members to <see cref="ValueReader.KnownMembers"/>.</summary>
    private void NoteKnown(Dictionary<MemberSet, bool[]>? known, bool[] isRead)
    {
        if (known?.TryAdd(_members, isRead) == false)
            known[_members] = [.. known[_members].Zip(isRead, static (earlier, now) => earlier && now)];
    }

    private CodecException Unknown(Type derived) =>
        new(
            UnionCase.IsUnion(derived)
                ? $"is the union {TypeNames.Describe(derived)}, which can be kept only where that union is declared."
                : $"is a {TypeNames.Describe(derived)}, which could not be found again. Declare that class beside {TypeNames.Describe(Type)} or beside the grain, without type parameters."
        );

    private PbftOperationException Outdated(string member) =>
        new(
            ExecutionStatus.Rejected,
            $"Nothing was sent, because this program's {TypeNames.Describe(Type)} lacks the member '{FailureText.Shorten(member, 100)}'. The replicas have sent a value for that member, which the call could erase. "
                + "Update the program to the replicas' version. See 'pbft docs upgrades upgrade-the-callers'."
        );

    private CodecException NeedsDiscriminator() =>
        new(
            $"needs a {MemberSet.Discriminator} that is one of: {string.Join(", ", _derived.Value.Select(static derived => derived.Name))}."
        );

    /// <summary>A caller can send the member. For stored data, only the type can change.</summary>
    private CodecException Lacks(string member, ValueUse use)
    {
        var needsConstructor = use != ValueUse.Json && _defaults.Value is null && !TypeNames.IsOfPlatform(Type);
        return new(
            $"lacks the member '{member}', which has no default.{(needsConstructor ? $" {ConstructorRemedy}" : "")}"
        );
    }

    private string NameOf(Type derived)
    {
        var listed = Type.GetCustomAttributes<JsonDerivedTypeAttribute>();
        var exact = listed.FirstOrDefault(attribute => attribute.DerivedType == derived);
        var name = TypeNames.AliasOf(derived) ?? derived.Name;
        if (exact is not null || !derived.IsGenericType || !ClosedHierarchy.IsClosed(Type))
            return exact?.TypeDiscriminator?.ToString() ?? name;
        var open = listed.FirstOrDefault(attribute => attribute.DerivedType == derived.GetGenericTypeDefinition());
        return open?.TypeDiscriminator?.ToString() ?? name.Split('`')[0];
    }
}
