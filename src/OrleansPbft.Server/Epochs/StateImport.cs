namespace OrleansPbft.Server;

/// <summary>
/// Builds the initial state of a cluster from a JSON Lines file. The same file and cluster give the same digest on any
/// machine. Only a few thousand lines are in memory at a time.
/// </summary>
/// <param name="empty">The new cluster's state before the import.</param>
/// <param name="onProgress">Receives the fraction of the work that is done, from 0 to 1.</param>
internal sealed class StateImport(ReplicatedState empty, IServiceProvider services, Action<double> onProgress)
{
    private const int CheckpointBytes = 4 << 20;
    private const int MaxLineChars = 8 * ServiceState.MaxBytes;

    private readonly StateBuffer _buffer = new(
        StateSnapshot.Empty(empty.Initial.Header.Tables.Select(static table => table.Name), empty.Store.Storage)
    );
    private readonly Dictionary<string, (int Table, OrderedStore Store)> _stores = [];
    private readonly List<ListedEntry> _exportedKeys = [];
    private IGrainImport? _grains;
    private bool _hasServedAllKeys;

    /// <summary>The domain of the names whose lines show none; null to refuse those in a cluster with domains.</summary>
    public string? DefaultDomain { get; set; }

    /// <summary>True to accept lines with data that the classes remove.</summary>
    public bool AllowsRemovals { get; set; }

    /// <summary>After <see cref="Run"/>, what the classes remove. The founding document must approve it.</summary>
    public Removal[] Removals { get; private set; } = [];

    /// <summary>The founders' <see cref="PastChoice"/>s. After <see cref="Run"/>, those for the founding document.</summary>
    public string[] PastChoices { get; set; } = [];

    /// <inheritdoc cref="IGrainImport.NewSilos"/>
    public IReadOnlyDictionary<ClientId, string> NewSilos { get; set; } = new Dictionary<ClientId, string>();

    /// <summary>
    /// The keys of old silos that the founders have named. Their call ids hold at all new silos. Null if the founders have
    /// not said whether there are any.
    /// </summary>
    public ClientId[]? OldSilos { get; set; } = [];

    public KeyInheritance Inheritance { get; set; } = KeyInheritance.Default;

    /// <summary>After <see cref="Run"/>, the keys that the lines list, and that the new cluster does not.</summary>
    public EarlierKey[] EarlierKeys { get; private set; } = [];

    /// <param name="allowsDefaults">True to accept values with missing fields, which are set to their defaults.</param>
    /// <returns>The imported state, and the lines of a report for the operator.</returns>
    /// <exception cref="InvalidDataException">
    /// A line cannot be imported, members are missing, a removal is not allowed, or the state reaches the cluster's size limit (<c>MaxStateMiB</c>).
    /// </exception>
    public (StateSnapshot State, string[] Report) Run(string path, bool allowsDefaults = false) =>
        GrainStack.Run(() => Import(path, allowsDefaults));

    private (StateSnapshot State, string[] Report) Import(string path, bool allowsDefaults)
    {
        foreach (var (initial, table) in empty.Initial.OpenTables().Zip(_buffer.Tables))
            initial.CommitTo(table); // keeps the data that a new cluster begins with, such as its allowed clients
        foreach (
            var (index, service) in empty
                .Services.Index()
                .Where(static indexed => indexed.Item is KeyValueStore or { Name: ExportedEntry.GrainsTable })
        )
        {
            var store = new OrderedStore();
            Invariant.Require(store.Restore(new(_buffer.Tables[index + 1])), "these services keep an ordered store");
            _stores[service.Name] = (index + 1, store);
            if (service is not KeyValueStore)
                _grains = IGrainsModule.Deployed!.CreateImport(services, empty, store, DefaultDomain);
        }

        _grains?.SkipsRemovedTypes = AllowsRemovals;
        _grains?.NewSilos = NewSilos;
        foreach (var key in OldSilos ?? [])
            _grains?.OldSilos[key] = null;
        using var culture = CommonCulture.Enter();
        var lines = 0L;
        var skipped = 0L;
        var unsaved = 0L;
        Read(path, pass: 0, line =>
        {
            lines++;
            skipped += Write(line) ? 0 : 1;
            if ((unsaved += line.Entry.Size + StateRange.RowWeight / 4) < CheckpointBytes)
                return;
            Save();
            unsaved = 0;
        });
        _grains?.EndWriting();
        Read(path, pass: 1, line =>
        {
            if (!IsOfGrains(line))
                return;
            _grains!.Check(line.Entry, hasVersion: !line.LacksVersion);
            if (_stores[line.Service].Store.State.WrittenWeight >= CheckpointBytes)
                Save();
        });
        var missing = _grains?.DescribeMissing() ?? [];
        if (missing.Length > 0 && !allowsDefaults)
            throw new InvalidDataException(
                $"The lines lack fields of the grains' classes. Add them, or pass --allow-defaults if their defaults are right.\n{string.Join('\n', missing)}"
            );
        Removals = _grains?.FindRemovals() ?? [];
        if (Removals is not [] && !AllowsRemovals)
            throw new InvalidDataException(Removal.Refuse(Removals, "If that is intended, pass --allow-removal."));
        var pasts = _grains?.FindPasts() ?? [];
        PastChoices = PastChoice.Resolve(
            new(PastChoices),
            Removals,
            pasts.Keys,
            "Name each with --keep-past or --hide-past."
        );
        var notes = _grains?.EndChecking() ?? [];
        if (OldSilos is null && _grains is { LacksOldSilos: true })
            throw new InvalidDataException(
                "The lines have call ids, but name no key of an old silo, so a retry through HTTP or Orleans would run twice. "
                    + "Name those keys with --silo-id, or pass '--silo-id none' if no such call had an id. See 'pbft docs import call-ids'."
            );
        var inheritance = InheritKeys();
        var (saved, options) = (Save(), empty.Options);
        if (saved.Header.Bytes >= options.MaxStateBytes)
            throw new InvalidDataException(
                $"The state takes {saved.Header.Bytes >> 20} MiB, so it could not grow. Create the cluster with a larger --option MaxStateMiB."
            );
        var state = new StateBuffer(saved.Without()).TakeSnapshot(
            new(options.CheckpointInterval),
            default,
            Digest.Zero,
            options.RangeBytes
        );
        skipped += _grains?.LeftOut ?? 0;
        return (
            state,
            [
                $"It has read {Count(lines, "line")}, with {Count(_grains?.Grains ?? 0, "grain")}, and the names and roles of {Count(_grains?.Clients ?? 0, "client")}.",
                .. (_grains?.UnapprovedRoles ?? [])
                    .Select(static lacking =>
                        $"The domain {lacking.Domain} lacks the role {lacking.Role}, so that role no longer applies to its names. To keep it, add it to --role-authority."
                    )
                    .Order(StringComparer.Ordinal),
                .. inheritance,
                .. notes,
                .. missing.Select(static member => $"{member} It is set to its default."),
                .. Removals.Select(static removal => $"The removal {removal}"),
                .. PastChoice.Describe(PastChoices, pasts),
                .. skipped == 0
                    ? Array.Empty<string>()
                    :
                    [
                        $"Left out: {Count(skipped, "line")}, such as those of the old cluster's ledger, list of allowed keys and events.",
                    ],
            ]
        );
    }

    private static string Count(long number, string noun) =>
        FormattableString.Invariant($"{number:N0} {noun}{(number == 1 ? "" : "s")}");

    private static bool IsOfGrains(ExportedEntry line) => line.Service == ExportedEntry.GrainsTable;

    private static ListedEntry ReadListed(Row row) =>
        ServiceJson.Decode<ListedEntry?>(row.Value.Span) is { } entry
        && ClientId.TryParse(entry.Client, out var id)
        && Encoding.UTF8.GetString(row.KeySpan).Split('/')[^1] == $"{id}"
            ? new(
                $"{id}",
                Domain.IsRole(entry.Name) ? entry.Name : $"{id}",
                By: ClientId.TryParse(entry.By, out var by) ? $"{by}" : ""
            )
            : throw new InvalidDataException("Its key must end with the id that its json has as \"client\".");

    /// <returns>Lines for the report.</returns>
    private string[] InheritKeys()
    {
        var table = empty.Services.ToList().FindIndex(static service => service is ClientRegister) + 1;
        var list = table > 0 && _grains is not null ? ClientRegister.Open(new(_buffer.Tables[table])) : null;
        // A cluster that has served every key revokes one only by removing its name or roles, and the lines show that.
        if (_hasServedAllKeys && _grains is not null)
            _exportedKeys.AddRange(
                _grains.Keys.Select(static key => new ListedEntry(
                    $"{key.Key}",
                    key.Value is { } name && Domain.IsRole(name) ? name : $"{key.Key}"
                ))
            );
        // Otherwise, without a list, nothing shows which of the named keys were removed. So only the founders can choose some.
        var lacksList = list is not null && _exportedKeys is [] && !_hasServedAllKeys;
        var earlier = lacksList
            ? Inheritance.Kept.Where(IsNamed).Select(static id => new ListedEntry(id, Name: id))
            : _exportedKeys;
        EarlierKeys = Inheritance.Apply(list, earlier, mayLackRevocations: false);
        list?.State.CommitTo(_buffer.Tables[table]);
        return lacksList && _grains!.Clients > 0
            ?
            [
                $"The lines have no list of clients. So a key's subscriptions keep their rights only if the new cluster lists that key, or if you name it with --inherit-key. See {KeyInheritance.Manual}.",
            ]
            : [];

        bool IsNamed(string id) =>
            _stores[ExportedEntry.GrainsTable].Store.Find(Encoding.UTF8.GetBytes(ReportedRows.Clients + id))
                is not null;
    }

    private void Read(string path, int pass, Action<ExportedEntry> onLine)
    {
        using var file = InputFile.Open(path);
        using var text = InputFile.CreateReader(file);
        var lines = new LineReader(text, path, MaxLineChars);
        while (lines.ReadLine() is { } line)
        {
            try
            {
                if (!string.IsNullOrWhiteSpace(line))
                    onLine(ExportedEntry.Parse(line));
            }
            catch (Exception bad)
                when (bad
                        is InvalidDataException
                            or JsonException
                            or OperationRejectedException
                            or FormatException
                            or ArgumentException
                            or InvalidOperationException
                            or NotSupportedException
                            or IndexOutOfRangeException
                            or OverflowException
                )
            {
                throw new InvalidDataException(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"Line {lines.Number} cannot be imported. {bad.Message}"
                    ),
                    bad
                );
            }

            if (lines.Number % 4096 == 0)
                onProgress((pass + ((double)file.Position / file.Length)) / 2);
        }
    }

    /// <returns>False if the line is skipped, because it belongs to another cluster's ledger or list of clients.</returns>
    private bool Write(ExportedEntry line)
    {
        if (
            line.Service == ExportedEntry.AllClients.Service
            && line.Entry.KeySpan.SequenceEqual(ExportedEntry.AllClients.Entry.KeySpan)
        )
        {
            _hasServedAllKeys = line.Entry.Value.Span.SequenceEqual(ExportedEntry.AllClients.Entry.Value.Span);
            return true;
        }

        var service = line.Service.Split('/')[0];
        if (service == IClientList.ServiceName)
            AddListed(line.Entry);
        if (service is ILedger.ServiceName or IClientList.ServiceName)
            return false;
        if (!_stores.TryGetValue(line.Service, out var table))
            throw new InvalidDataException(
                $"Its service is {line.Service}, and this cluster imports only {string.Join(" and ", _stores.Keys)}. See --service."
            );
        if (IsOfGrains(line))
        {
            _grains!.Write(line.Entry);
            return true;
        }

        KeyValueStore.RequireEntry(line.Entry.KeySpan, line.Entry.Value.Span);
        // HTTP clients send versions back as numbers. Half of JavaScript's exact range is left for later writes.
        const long MaxVersion = (1L << 52) - 1;
        if (line.Entry.Version > MaxVersion)
            throw new InvalidDataException(
                $"Its version is {line.Entry.Version}, and the maximum is {MaxVersion}. Leave the version out."
            );
        if (table.Store.State.Apply(line.Entry) is not null)
            throw new InvalidDataException(
                $"An earlier line has the same key, {Encoding.UTF8.GetString(line.Entry.KeySpan)}."
            );
        table.Store.Revision = Math.Max(table.Store.Revision, line.Entry.Version);
        return true;
    }

    /// <remarks>Exports before FormatVersion 3 name no silos. But a list has each silo's key for good, under its member's name.</remarks>
    private void AddListed(Row row)
    {
        var entry = ReadListed(row);
        _exportedKeys.Add(entry);
        if (
            entry.By is ""
            && NewSilos.Values.Contains(entry.Name, StringComparer.Ordinal)
            && ClientId.TryParse(Encoding.UTF8.GetString(row.KeySpan), out var key) // an inherited key has a prefix
        )
            _grains?.OldSilos.TryAdd(key, entry.Name);
    }

    private StateSnapshot Save()
    {
        foreach (var (table, store) in _stores.Values)
            store.State.CommitTo(_buffer.Tables[table]);
        var state = _buffer.TakeSnapshot(
            _buffer.Checkpoint.Sequence.Next,
            default,
            Digest.Zero,
            empty.Options.RangeBytes
        );
        _buffer.MoveTo(state);
        Invariant.Require(empty.Store.Save(state), "it goes on from the stored checkpoint");
        empty.Store.Storage.WriteOut();
        empty.Store.Storage.Retain([state.Rows]);
        return state;
    }
}
