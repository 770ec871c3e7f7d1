namespace OrleansPbft.ReplicatedGrains;

/// <summary>The stored fields of a type, with their keys.</summary>
internal abstract class MemberSet
{
    /// <summary>The member that names a derived type.</summary>
    public const string Discriminator = Formats.Discriminator;

    public const string DiscriminatorProblem =
        $"has a member {Discriminator}, but that key names a derived type. Give the member another name.";

    /// <summary>What <see cref="Find"/> returns for the discriminator of a derived type.</summary>
    protected const int DiscriminatorIndex = -2;

    /// <summary>What <see cref="Find"/> returns because of <see cref="ValueReader.SkipsUnknownMembers"/>.</summary>
    protected const int UnknownIndex = -3;

    private readonly Dictionary<string, int> _indexes = new(StringComparer.Ordinal);
    private readonly Lazy<Codec[]> _codecs;
    private readonly byte[][]?[] _keys = new byte[Enum.GetValues<ValueUse>().Length][][];

    /// <param name="retired">The names of members that are skipped.</param>
    protected MemberSet(IEnumerable<TypeMember> members, Codecs codecs, IEnumerable<string>? retired = null)
    {
        Retired = [.. (retired ?? []).Distinct().Order(StringComparer.Ordinal)];
        Members = [.. members];
        HasDiscriminator = Members.Any(static member => member.Name == Discriminator);
        _codecs = new(() => Array.ConvertAll(Members, member => codecs.Of(member.Field.FieldType)));
        foreach (var (index, member) in Members.Index())
        {
            // A state from before the member had an id has its name.
            var clash = Register(member.Name, index) ?? Register(member.StoredName, index);
            if (clash is not null)
                Problem =
                    $"has the members {clash.Field.Name} and {member.Field.Name} with the same name or id. Give one of them another [JsonPropertyName] or [Id].";
            if (Retired.Contains(member.Name) || Retired.Contains(member.StoredName))
                Problem =
                    $"has the member {member.Name}, and also retires its name or id. To keep its values, remove [Retired]. To begin empty, give the new member another name and id.";
            if (member.IgnoreMark is { } mark)
                Problem =
                    $"has the member {member.Name} with [{mark}], but that member would be stored and sent. To do neither, add [field: NonSerialized]. To store it, remove [{mark}], and give clients a type without that member.";
        }
    }

    public TypeMember[] Members { get; }

    public string[] Retired { get; }

    /// <summary>True if a member has the name <see cref="Discriminator"/>.</summary>
    public bool HasDiscriminator { get; }

    /// <inheritdoc cref="Codec.Problem"/>
    public string? Problem { get; }

    /// <inheritdoc cref="Codec.Children"/>
    public IEnumerable<(string Step, Codec Codec)> Children =>
        Members.Select(static member => member.Step).Zip(_codecs.Value);

    /// <inheritdoc cref="Codec.Shape"/>
    public string Shape =>
        $"{{ {string.Join(", ", Members.Select(static one => $"{(one.StoredName == one.Name ? "" : $"[{one.StoredName}] ")}{one.Name}: {TypeNames.Describe(one.Field.FieldType)}"))} }}";

    public Codec[] FieldCodecs => _codecs.Value;

    /// <summary>The members of a class, or the fields of a grain; null for any other codec.</summary>
    public static MemberSet? Of(Codec? codec) => (codec as IObjectCodec)?.Members ?? (codec as FieldsCodec)?.Members;

    /// <summary>The keys of the members in UTF-8.</summary>
    protected byte[][] KeysFor(ValueUse use) => _keys[(int)use] ??= EncodeKeys(use);

    /// <summary>Finds the member of a key that is not the expected one. The index is negative if the value is skipped.</summary>
    protected int Find(ref ValueDecoder decoder, ReadOnlySpan<byte> key, bool isDerived)
    {
        var name = RecordCodec.ToText(key);
        if (decoder.HasLabels && name.Split(':', 2) is [[StoredForm.LabelMark, .. var id], var labelled])
            name = ChooseKey(id, labelled);
        if (isDerived && name == Discriminator)
            return DiscriminatorIndex;
        if (_indexes.TryGetValue(name, out var index) && (!decoder.Reader.RequiresNames || Members[index].Name == name))
            return index;
        if (decoder.Reader.Retired is { } counts && Retired.Contains(name))
            counts.Add(this, name, decoder.PeekRaw());
        // The type of a projection has only the members that its table needs.
        return (Retired.Contains(name) && !decoder.Reader.IsLiteral) || decoder.Use == ValueUse.Feed ? -1
            : decoder.Reader.SkipsUnknownMembers && name != Discriminator ? UnknownIndex
            : throw new CodecException(
                $"has no member '{FailureText.Shorten(name, 100)}', only: {string.Join(", ", Members.Select(static member => member.Name))}."
            );
    }

    /// <summary>Makes a flag for each member, and sets the first flags.</summary>
    protected bool[] FlagFirst(int count)
    {
        var flags = new bool[Members.Length];
        flags.AsSpan(0, count).Fill(true);
        return flags;
    }

    private byte[][] EncodeKeys(ValueUse use) =>
        Array.ConvertAll(Members, member => Encoding.UTF8.GetBytes(member.KeyFor(use)));

    /// <summary>Prefers the id in a message's key to the name, unless the two mean different members.</summary>
    private string ChooseKey(string id, string name)
    {
        if (id.Length == 0 || !_indexes.TryGetValue(id, out var index))
            return Retired.Contains(id) ? id : name;
        return _indexes.GetValueOrDefault(name, index) == index
            ? id
            : throw new CodecException(
                $"was written with the id {id} for '{name}', which here is the id of '{Members[index].Name}'. Use the writer's ids."
            );
    }

    /// <summary>Maps a name to a member. Returns the other member that has this name already, if any.</summary>
    private TypeMember? Register(string name, int index) =>
        _indexes.TryAdd(name, index) || _indexes[name] == index ? null : Members[_indexes[name]];
}

/// <summary>Writes, reads and copies fields as the entries of a map. No getter or setter runs.</summary>
/// <typeparam name="T">The type that has the fields, or a base type.</typeparam>
internal sealed class MemberSet<T>(IEnumerable<TypeMember> members, Codecs codecs, IEnumerable<string>? retired = null)
    : MemberSet(members, codecs, retired)
{
    public FieldAccessors<T> Access => field ??= new(Members, FieldCodecs);

    /// <param name="discriminator">The name of a derived type; null for the declared type.</param>
    /// <param name="included">Which members to write; null for all.</param>
    public void Write(ref ValueEncoder encoder, ref T owner, string? discriminator = null, bool[]? included = null)
    {
        var keys = KeysFor(encoder.Use);
        encoder.Pack.WriteMapHeader((included?.AsSpan().Count(true) ?? keys.Length) + (discriminator is null ? 0 : 1));
        if (discriminator is not null)
        {
            if (HasDiscriminator)
                throw new CodecException(DiscriminatorProblem);
            encoder.WriteString(Discriminator);
            encoder.WriteString(discriminator);
        }

        if (keys.Length == 0)
            return;
        encoder.Enter();
        var (write, index) = (Access.Write, 0);
        try
        {
            for (; index < keys.Length; index++)
            {
                if (included?[index] == false)
                    continue;
                encoder.WriteUtf8(keys[index]);
                write(ref encoder, ref owner, index);
            }
        }
        catch (CodecException loss) when (loss.Prepend(Members[index].Step))
        {
            throw;
        }

        encoder.Leave();
    }

    /// <summary>Sets the fields that the map has. The other fields keep their values.</summary>
    /// <param name="isDerived">True if the map has a <see cref="MemberSet.Discriminator"/>.</param>
    /// <returns>Which members were read; null if all were.</returns>
    public bool[]? Read(ref ValueDecoder decoder, ref T owner, bool isDerived = false)
    {
        var (keys, read) = (KeysFor(decoder.Use), Access.Read);
        bool[]? isRead = null; // not needed while the members come in their order
        var next = 0;
        var discriminators = 0;
        var hasUnknown = false;
        List<(string Name, bool IsNull)>? dropped = null;
        decoder.Enter();
        for (var left = decoder.Pack.ReadMapHeader(); left > 0; left--)
        {
            var key = decoder.ReadUtf8();
            var index = next < keys.Length && key.SequenceEqual(keys[next]) ? next : Find(ref decoder, key, isDerived);
            if (index < 0)
            {
                if (index == DiscriminatorIndex && ++discriminators > 1)
                    throw new CodecException($"has the member '{Discriminator}' twice.");
                hasUnknown |= index == UnknownIndex;
                // Even false, 0 and null are values, because the member's default may be another.
                if (index == UnknownIndex && decoder.Reader.Skipped is not null)
                    (dropped ??= []).Add(
                        (RecordCodec.ToText(decoder.HasLabels ? StoredForm.WithoutLabel(key) : key), decoder.Pack.IsNil)
                    );
                decoder.Pack.Skip();
                continue;
            }

            if (index != next || isRead is not null)
                Flag(isRead ??= FlagFirst(next), index);
            next = index + 1;
            try
            {
                read(ref decoder, ref owner, index);
            }
            catch (CodecException mismatch) when (mismatch.Prepend(Members[index].Step))
            {
                throw;
            }
        }

        decoder.Leave();
        if (hasUnknown && Array.IndexOf(isRead ?? FlagFirst(next), false) is >= 0 and var missing)
            throw new CodecException(
                $"has an unknown member and lacks '{Members[missing].Name}', which may have been renamed."
            );
        for (var index = 0; index < dropped?.Count; index++)
            decoder.Reader.Skipped!.Add(typeof(T), dropped[index].Name, dropped[index].IsNull);
        if (isRead is null ? next == keys.Length : !isRead.AsSpan().Contains(false))
            return null;
        isRead ??= FlagFirst(next);
        decoder.Reader.Missing?.Add(Members, isRead);
        return isRead;
    }

    /// <summary>Gives the fields of <paramref name="copy"/> copies of the values in <paramref name="original"/>.</summary>
    public T? Copy(ref ValueCopier copier, T original, T copy, long bytes)
    {
        if (!copier.TryEnter(bytes))
            return copier.GiveUp<T>();
        Access.Copy(ref copier, ref original, ref copy);
        copier.Leave();
        return copy;
    }

    /// <param name="included">Which members to assign; null for all.</param>
    public void Move(ref T source, ref T target, bool[]? included)
    {
        for (var index = 0; index < Members.Length; index++)
        {
            if (included?[index] != false)
                Access.Move(ref source, ref target, index);
        }
    }

    private void Flag(bool[] isRead, int index)
    {
        if (isRead[index])
            throw new CodecException($"has the member '{Members[index].Name}' twice.");
        isRead[index] = true;
    }
}
