namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Builds the initial state of the grains from the lines of an export, which may be in any order. Each line is one key
/// and value of the replicated state.
/// </summary>
/// <remarks>
/// The import checks that the grain classes can read everything that it accepts. The <see cref="RowKind"/> of a row
/// determines how it is imported.
/// </remarks>
internal sealed class GrainImport(
    GrainClasses classes,
    OrderedStore store,
    ProtocolOptions options,
    CheckedFeature[] features
) : IGrainImport
{
    /// <summary>A larger record is not parsed again for each entry of its collections.</summary>
    private const int MinLargeRecordBytes = 16 << 10;

    private const string TestDataKey = "$test-data";

    private readonly Dictionary<(GrainPath, string), CollectionHeader?> _headers = [];
    private readonly List<byte[]> _hidden = [];
    private readonly RetiredValues _retired = new();
    private readonly SortedDictionary<string, long> _skipped = new(StringComparer.Ordinal); // lines, by removed type
    private readonly Dictionary<GrainFacet, byte[]?> _defaults = new(ReferenceEqualityComparer.Instance);
    private ulong _checksum; // of all lines
    private Action<Type, string>? _checkEnum;
    private bool _hasSchemas; // as each export has

    /// <summary>Marks the export of a tester whose times and random numbers are made up.</summary>
    public static string TestDataLine { get; } =
        $$"""{"service":"{{ExportedEntry.GrainsTable}}","key":"{{TestDataKey}}","json":true}""" + '\n';

    public GrainClasses Classes => classes;

    public ProtocolOptions Options => options;

    /// <summary>The version of the new cluster.</summary>
    public GrainFormat Format => GrainFormat.Of(options);

    public ServiceState State { get; } = new(store);

    /// <summary>After the first pass, a position that precedes all batches, and that no import of other lines has.</summary>
    public EventPosition Start => new(default, 1, GrainOperation.FirstIndexOf(_checksum));

    public long LeftOut { get; set; }

    /// <summary>What <see cref="EndChecking"/> returns.</summary>
    public List<string> Notes { get; } = [];

    public RoleAuthorityList RoleAuthority { get; init; } = [];

    /// <summary>The domain of the names whose lines show none; null to refuse those in a cluster with domains.</summary>
    public string? DefaultDomain { get; init; }

    public long Grains { get; private set; }

    /// <summary>How many named clients were imported.</summary>
    public long Clients { get; private set; }

    public Dictionary<ClientId, string?> Keys { get; } = [];

    public Dictionary<ClientId, string?> OldSilos { get; } = [];

    public bool LacksOldSilos { get; set; }

    public IReadOnlyDictionary<ClientId, string> NewSilos { get; set; } = new Dictionary<ClientId, string>();

    /// <summary>The imported roles that do not count, because the domain of their holder lacks them.</summary>
    public HashSet<(string Domain, string Role)> UnapprovedRoles { get; } = [];

    /// <summary>The members that the checked lines lack.</summary>
    public MissingMembers Missing { get; } = new();

    public bool SkipsRemovedTypes { private get; set; }

    public string[] DescribeMissing() => Missing.Describe();

    public Removal[] FindRemovals()
    {
        using var transaction = new GrainTransaction(classes, State, Format);
        return
        [
            .. new StoredStateCheck(transaction, options) { Retired = _retired }
                .FindRemovals(features)
                .Where(static removal => removal.TouchesData),
            .. _skipped.Select(static type => new Removal(
                RemovedTypes.NameOf(type.Key),
                $"leaves out {Removal.DescribeCount(type.Value, "line")}."
            )),
        ];
    }

    public Dictionary<string, bool> FindPasts() => RemovedPast.FindChoices(State, classes, Format);

    /// <summary>The first pass: writes the key and value of one line to the store.</summary>
    /// <exception cref="InvalidDataException">The line cannot be imported.</exception>
    public void Write(Row entry)
    {
        _checksum = unchecked(_checksum + OperationRunner.SeedOf(Digest.Of(entry.Encoded), position: 0));
        if (entry.KeySpan is [OrderedStore.HiddenMark, _, ..])
        {
            _hidden.Add(entry.KeySpan[1..].ToArray());
            if (entry.KeySpan[1] is not ((byte)'~' or ServiceState.FurtherPart)) // joined rows are exported as two lines
                _hidden.Add([.. Encoding.UTF8.GetBytes(GrainMetadata.Prefix), .. entry.KeySpan[1..]]);
            return;
        }

        var key = KeyOf(entry);
        if (key == TestDataKey)
            throw new InvalidDataException(
                "A ReplicatedGrainTester has written these lines, with made-up times and ids. Call its UseForImport() first, and export again."
            );
        var kind = GrainRows.KindOf(key);
        if (FindSkippedType(key, entry.Value) is { } removed)
        {
            _skipped[removed] = _skipped.GetValueOrDefault(removed) + 1;
            return;
        }

        if (kind?.Import is not (OnImport.Rebuild or OnImport.Merge) && State.FindBytes(key) is { } earlier)
        {
            // Each export repeats what it knows of the classes. But two equal lines of a grain may be two counts of 100.
            if (key.StartsWith('~') && earlier.Span.SequenceEqual(entry.Value.Span))
                return;
            throw new InvalidDataException(
                $"An earlier line has the same key, {key}. Exports can be joined only if they have the same classes and different grains. See 'pbft docs import-format joined-exports'."
            );
        }

        if (!key.StartsWith('~') || kind?.Import == OnImport.Copy)
            State.PutBytes(key, entry.Value.Span);
        else if (kind is null)
            throw new InvalidDataException("The row key of a grain must not begin with a tilde.");
        else if (!Array.Exists(features, feature => feature.TryImport(this, kind, key, entry.Value)))
            WriteReserved(kind, key, entry.Value);
    }

    /// <summary>
    /// Deletes the leftover entries of cleared collections. A large collection is deleted gradually, so an export can
    /// still contain such entries.
    /// </summary>
    /// <exception cref="InvalidDataException">The classes conflict with what the lines say of their data.</exception>
    public void EndWriting()
    {
        // No derived row is imported, and a new index or generation of markers may get the prefix of a deleted one.
        _hidden.RemoveAll(static prefix =>
            GrainRows.KindOf(Encoding.UTF8.GetString(prefix.AsSpan().TrimStart(ServiceState.FurtherPart)))?.Import
            == OnImport.Rebuild
        );
        _hidden.ForEach(prefix => store.DeletePrefix(prefix));

        using var transaction = new GrainTransaction(classes, State, Format);
        var check = new StoredStateCheck(transaction, options);
        check.Begin(features, RemovalConsent.None);
        if (check.Losses.Values.FirstOrDefault() is { } conflicts)
            throw new InvalidDataException($"These classes would misread the data. {conflicts}");
        _checkEnum = check.CheckEnum;
        _hasSchemas = State.Keys(SchemaStore.Prefix).Any();
    }

    /// <summary>The second pass: checks that the grain classes can read the data of a line.</summary>
    /// <remarks>A value that is too large for a call to convert, such as many bytes in Base64, is converted here.</remarks>
    /// <inheritdoc cref="Write" path="/exception"/>
    public void Check(Row entry, bool hasVersion = true)
    {
        if (entry.KeySpan is [OrderedStore.HiddenMark, ..])
            return;
        var key = Missing.Key = KeyOf(entry);
        if (FindSkippedType(key, entry.Value) is not null || State.IsHidden(key))
            return;
        using var transaction = new GrainTransaction(classes, State, Format);
        var check = new StoredStateCheck(transaction, options, remedy: "", Missing)
        {
            CheckEnum = _checkEnum,
            Rewritten = [],
            Retired = _retired,
            IsOfWrittenLine = Format.GuardsWrittenLines && !(hasVersion && _hasSchemas),
        };
        if (GrainRows.KindOf(key) is { } own)
            Array.ForEach(features, feature => feature.ConvertImported(own, key, entry.Value));
        var problem =
            key.StartsWith(WorkStore.ByTime, StringComparison.Ordinal)
                ? (ScheduledWork.Format.Decode(entry.Value) is Reminder reminder ? check.FindLoss(reminder) : null)
            : !key.StartsWith('~')
                ? FindProblem(
                    check,
                    GrainPath.Parse(key)
                        ?? throw new InvalidDataException(
                            "The line's key must be a grain type, a slash and the grain's key, such as Account/alice."
                        )
                )
            : key.StartsWith(CollectionHeader.Entries, StringComparison.Ordinal) && State.FindBytes(key) is { } bytes
                ? FindProblem(check, ValueLocation.Parse(key), bytes)
            : GrainRows.KindOf(key) is { } kind
                ? features
                    .Select(feature => feature.CheckImported(check, kind, key))
                    .FirstOrDefault(static found => found is not null)
            : null;
        if (problem is not null)
            throw new InvalidDataException($"{key} cannot be read: {problem}");
        foreach (var (name, current) in check.Rewritten)
            Rewrite(key, name, current);
    }

    public string[] EndChecking()
    {
        // Only an export has a schema. There, a class without reminders has had none.
        Notes.AddRange(
            from grain in classes.All
            where grain.Type.IsAssignableTo(typeof(IRemindable)) && !State.Contains(grain.SchemaKey)
            where State.Keys($"{grain.Name}/").Any() && !new WorkStore(State).HasReminders(grain.Name)
            select $"No grain of {grain.Name} has a reminder, although its class takes reminders. If they need one, set it in a [Migration]."
        );
        Array.ForEach(features, feature => feature.EndChecking(this));
        return [.. Notes];
    }

    /// <summary>Reads a record of this library. People write such lines, so it is strict JSON, without a null for a name.</summary>
    public static T Read<T>(ReadOnlyMemory<byte> value) =>
        StoredForm.ToJson(value) is var json && json.AsSpan().SequenceEqual("null"u8)
            ? throw new InvalidDataException("The line's json is null.")
            : ServiceJson.Decode<T>(json);

    /// <summary>True if a stored object has this discriminator.</summary>
    public static bool IsOfType(ReadOnlyMemory<byte> value, string wanted) =>
        JsonElement.Parse(StoredForm.ToJson(value)) is { ValueKind: JsonValueKind.Object } json
        && json.TryGetProperty(MemberSet.Discriminator, out var type)
        && type.ValueEquals(wanted);

    private static string KeyOf(Row entry) =>
        Utf8.IsValid(entry.KeySpan)
            ? Encoding.UTF8.GetString(entry.KeySpan)
            : throw new InvalidDataException("The line's key is not UTF-8.");

    private string? FindSkippedType(string key, ReadOnlyMemory<byte> value)
    {
        if (!SkipsRemovedTypes)
            return null;
        var kind = GrainRows.KindOf(key);
        var type =
            kind?.Prefix == WorkStore.ByTime && IsOfType(value, Reminder.Kind)
                ? Read<ScheduledWork>(value).Grain
                : RemovedTypes.TypeOf(key, kind);
        return type is not null && new RemovedTypes(State, classes).IsGone(type) ? type : null;
    }

    /// <summary>Replaces a collection entry, or one member of a grain's record.</summary>
    private void Rewrite(string key, string member, byte[] value)
    {
        if (key.StartsWith(CollectionHeader.Entries, StringComparison.Ordinal))
        {
            State.PutBytes(key, value);
            return;
        }

        var record = new GrainRecord(State.FindBytes(key));
        var (grain, before) = (classes.Get(GrainPath.Parse(key)!.Value.Name), record.Copy());
        record.Set(record.MemberOfState(member) ?? member, value);
        if (grain.FindMigration(record) is not null)
            grain.RestoreRetiredMembers(record, before);
        record.Save(State, key);
    }

    private void WriteReserved(RowKind kind, string key, ReadOnlyMemory<byte> value)
    {
        switch (kind)
        {
            case { Prefix: ClientDirectory.ById }:
                var client = Read<ClientInfo>(value);
                UnapprovedRoles.UnionWith(new ClientDirectory(State, RoleAuthority).Import(client, DefaultDomain));
                if (!client.IsRelayed)
                    Keys[client.Id] = client.Name;
                Clients++;
                break;
            case { Prefix: ClientDirectory.Former }:
                State.Put(key, Read<string>(value));
                break;
            case { Prefix: ClientDirectory.Users }:
                State.Put(Formats.Boolean, key, true);
                break;
            case { Prefix: WorkStore.ByTime }
                when IsOfType(value, Reminder.Kind) && Read<ScheduledWork>(value) is Reminder reminder:
                new WorkStore(State).Add(
                    reminder.IsValid
                        ? reminder
                        : throw new InvalidDataException("The reminder's name or times are out of range.")
                );
                break;
            case { Prefix: FailedWorkStore.ById }:
                throw new InvalidDataException(
                    "The line contains failed work, which an import carries from FormatVersion 3 on. Leave that option out, or delete the line to give the work up."
                );
            case { Prefix: WorkStore.ByTime } or { Import: OnImport.Refuse }:
                throw new InvalidDataException(
                    "The line contains work that was under way. Export again once that has ended, use 'cluster recover', or delete the line to give it up."
                );
            case { Import: OnImport.LeaveOut }:
                LeftOut++;
                break;
            default:
                Invariant.Require(kind.Import == OnImport.Rebuild, "the owner of a row that must be converted does so");
                break;
        }
    }

    private string? FindProblem(StoredStateCheck check, GrainPath path)
    {
        var bytes = State.FindBytes($"{path}")!.Value;
        if (
            MessagePackCode.ToMessagePackType(bytes.Span[0]) != MessagePackType.Map
            || new GrainRecord(bytes) is not { Members.Count: > 0 } record
        )
            return "its json must be an object with the grain's $fields, or its states by name.";
        Grains++;
        if (classes.Find(path.Name) is { } grain)
        {
            if (grain.Version > 0 && record.Find(GrainRecord.VersionMember) is null && !State.Contains(grain.SchemaKey))
                return $"nothing tells whether it needs the migrations of its class. Give its json \"$version\": {grain.Version} if it has the current form, or the number of its last migration.";
            var fields = record.Find(GrainRecord.Fields);
            if (Format.GuardsWrittenLines && fields is { Span: [MessagePackCode.Nil] })
                record.Remove(GrainRecord.Fields); // the line asks for OnActivateAsync
            else if (fields is null && check.IsOfWrittenLine)
                record.Set(GrainRecord.Fields, GrainRecord.NoFields);
            else if (fields is null)
                Missing.Add(grain.Fields.Members.Members, isRead: null);
            Complete(grain, record);
            record.Save(State, $"{path}");
        }

        foreach (var (member, value) in record.Members.Where(static stored => stored.Name.EndsWith('/')))
        {
            var header = CollectionHeader.Parse(value);
            if (
                header
                    is not { Id: > 0 and <= WireLimits.MaxNumber, Count: > 0, Head: >= 0 and <= WireLimits.MaxNumber }
                || State.Keys(header.PrefixIn(path, member[..^1])).Count() != header.Count
            )
                return $"'{member}' must be [id, count, 0], with the id and the number of its entries.";
            // New collections take their ids from the store's revision counter. Advance it, so that this id is not
            // reused.
            store.Revision = Math.Max(store.Revision, header.Id);
        }

        return check.FindLoss(path, record, readsEntries: false);
    }

    /// <summary>Stores what a grain has relied on, if its line lacks that, as those of 1.0.0-rc.3 do.</summary>
    private void Complete(GrainClass grain, GrainRecord record)
    {
        if (!grain.HasFields && record.Find(GrainRecord.Fields) is null)
            record.Set(GrainRecord.Fields, GrainRecord.NoFields);
        foreach (
            var state in grain.Facets.Where(facet => !facet.IsCollection && record.MemberOfState(facet.Name) is null)
        )
        {
            if (!_defaults.TryGetValue(state, out var bytes))
                bytes = _defaults[state] = DefaultProbe.EncodeDefault(classes, state);
            if (bytes is not null)
                record.SetState(state.Name, bytes, GrainRecord.Default);
        }
    }

    private CollectionHeader? FindHeader(GrainPath owner, string name)
    {
        if (_headers.TryGetValue((owner, name), out var header))
            return header;
        var record = State.FindBytes($"{owner}");
        header = new GrainRecord(record).Find(CollectionHeader.MemberOf(name)) is { } stored
            ? CollectionHeader.Parse(stored)
            : null;
        return record?.Length > MinLargeRecordBytes ? _headers[(owner, name)] = header : header;
    }

    private string? FindProblem(StoredStateCheck check, ValueLocation entry, ReadOnlyMemory<byte> bytes)
    {
        if (entry is not { Grain: var owner, Collection: { } name, IsClearing: false })
            return "it is not the key of an entry of a collection.";
        return FindHeader(owner, name) is { } header && header.Id == entry.CollectionId
            ? check.FindLoss(owner, name, header, entry.Text, bytes)
            : $"the line of {owner} has no collection '{name}' with the id {entry.CollectionId}.";
    }
}
