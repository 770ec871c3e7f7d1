namespace OrleansPbft.ReplicatedGrains;

/// <summary>A value for a projection. All properties are null if the value does not exist.</summary>
/// <param name="Bytes">The value, encoded for <see cref="ValueUse.Feed"/>.</param>
/// <param name="Problem">Why the value exists, but cannot be read.</param>
/// <param name="Digest">At a replica, the SHA-256 of a value that is read in several parts.</param>
internal readonly record struct FeedValue(byte[]? Bytes, string? Problem = null, string? Digest = null)
{
    public ValuePart PartAt(int offset)
    {
        if (Bytes is null)
            return new(Bytes: null, Length: 0, Digest: null, Problem);
        var part = Bytes.AsSpan(Math.Clamp(offset, 0, Bytes.Length));
        return new(part[..Math.Min(StateView.PartBytes, part.Length)].ToArray(), Bytes.Length, Digest, Problem: null);
    }
}

/// <summary>
/// Shows stored data as the grain would see it now: with the current names of its members, with the defaults of new
/// members, and without retired members. Only the grain's class knows these, so its constructors may run.
/// </summary>
/// <remarks>
/// The constructors run in a synthetic call (a probe). A default that comes from the clock, from random numbers or from
/// the caller has no value until a real call stores it. Which members depend on such an input is unknown. So if a
/// constructor reads any of these, all members that its object has not stored are left out. Comparing two probes would
/// keep more defaults, but probes can agree by chance.
/// </remarks>
/// <param name="call">The built-in call to blame if a constructor hangs.</param>
internal sealed class StateView(GrainTransaction transaction, string call)
{
    /// <summary>A larger value is read in parts of this size.</summary>
    public const int PartBytes = 56 << 10;

    private const int MaxProblemChars = 500;
    private const int MaxJsonBytes = 7 * ServiceState.MaxBytes; // a control character takes six

    private static readonly OperationContext ProbeCall = new(
        new(1),
        new(1_000_000_000_000_000),
        new(1),
        0,
        1,
        FormatVersion: default
    );
    private static readonly ClientInfo ProbeCaller = new(ProbeCall.Client, "caller", []) { Domain = "domain" };

    private readonly HashSet<GrainClass> _announced = [];
    private ServiceState? _emptyState; // shared by the probes until a grain's constructor may have written to it
    private long _steps; // of the conversions for one result

    /// <summary>A read runs no migration, and must not show the values from before it.</summary>
    /// <exception cref="PbftMigrationPendingException">The grain needs a migration.</exception>
    public static GrainRecord RequireMigrated(GrainClass grain, GrainPath path, GrainRecord record) =>
        grain.FindMigration(record) is { } migration ? throw MigrationInvocation.Refuse(path, migration) : record;

    /// <summary>Converts a grain's record to JSON, with only the count of each collection.</summary>
    public byte[] ToJson(GrainClass grain, GrainPath path, ReadOnlyMemory<byte>? stored)
    {
        Begin(grain, path);
        transaction.UseSchema(grain);
        List<(string Name, ReadOnlyMemory<byte> Bytes)> members = [];
        try
        {
            var shown = RequireMigrated(grain, path, new(stored));
            if (stored is not null && transaction.Format.ShowsDefaults)
            {
                foreach (var state in grain.Facets.Where(static facet => !facet.IsCollection))
                    shown.SetState(state.Name, shown.FindState(state.Name).GetValueOrDefault());
            }

            foreach (var (name, bytes) in shown.Members)
            {
                var facet = Array.Find(grain.Facets, candidate => candidate.Member == name);
                if (facet is { IsCollection: true })
                    members.Add((TypeMember.Escape(facet.Name), Summarize(bytes)));
                else if (
                    (facet is not null || (name == GrainRecord.Fields && grain.HasFields))
                    && Convert(new(grain, facet), path, bytes) is { } value
                )
                    members.Add((TypeMember.Escape(name), value));
            }
        }
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            ChargeReader();
            throw;
        }

        // Names and Base64 make the JSON of the largest state several times as long as that state.
        var record = GrainRecord.Join(members);
        var json = StoredForm.TryToJson(record, dropsLabels: true, MaxJsonBytes);
        _steps += Math.Max(0, (json?.Length ?? MaxJsonBytes) - record.Length) / GrainPrices.EncodedBytesPerStep;
        ChargeReader();
        return json
            ?? throw new OperationRejectedException($"The state of {path} takes more than {MaxJsonBytes} bytes.");
    }

    /// <summary>Like <see cref="ToJson"/>, and with the same charge, but keeps a result that is read in several parts.</summary>
    public byte[] ToJsonCached(GrainClass grain, GrainPath path, ReadOnlyMemory<byte>? stored)
    {
        StateId id = new(path, Member: nameof(ToJson), FeedKey: "");
        transaction.UseSchema(grain);
        if (Recall(id, stored.GetValueOrDefault()) is { Bytes: { } known })
            return known;
        var json = ToJson(grain, path, stored);
        if (json.Length > PartBytes)
            Keep(id, stored.GetValueOrDefault(), new(json));
        return json;
    }

    /// <summary>Converts a grain's fields, a state or a collection entry. A failure is returned, and not thrown.</summary>
    public FeedValue ToFeed(ValueSource source, GrainPath path, ReadOnlyMemory<byte> stored)
    {
        Begin(source.Grain, path);
        FeedValue value;
        try
        {
            value = new(
                Convert(source, path, stored)
                    ?? throw new OperationRejectedException(
                        "The state's default depends on the call, and the grain has not stored it yet. Call a method that uses the state."
                    )
            );
        }
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            _steps += GrainPrices.StepsPerFailure;
            // The messages of other exceptions may differ between replicas.
            var problem =
                failure is OperationRejectedException
                    ? failure.Message
                    : $"Loading the value throws {failure.GetType().Name}. Call the grain to see the message.";
            value = new(Bytes: null, FailureText.Shorten(problem, MaxProblemChars));
        }

        ChargeReader();
        return value;
    }

    /// <summary>
    /// Like <see cref="ToFeed"/>, and with the same charge, but keeps the conversion of a value that is so large that
    /// it is read in several parts.
    /// </summary>
    public FeedValue ToFeedCached(ValueSource source, ValueLocation location, ReadOnlyMemory<byte> stored)
    {
        var id = IdOf(source, location.Text);
        if (Recall(id, stored) is { } known)
            return known;
        var value = ToFeed(source, location.Grain, stored);
        if (value.Bytes is not { Length: > PartBytes } bytes)
            return value;
        value = value with { Digest = Digest.Of(bytes).ToHex() };
        Keep(id, stored, value);
        return value;
    }

    /// <summary>
    /// Returns what <see cref="ToFeedCached"/> has last kept for a key, which may be out of date; the default if
    /// nothing is kept.
    /// </summary>
    public FeedValue FindLastConverted(ValueSource source, string key) =>
        transaction.DecodedStates.FindUnchecked(IdOf(source, key)) is Conversion known ? known.Value : default;

    // The key in the replicated state includes the grain's key.
    private static StateId IdOf(ValueSource source, string key) => new(new(source.Grain.Name, ""), source.Member, key);

    private static byte[] Summarize(ReadOnlyMemory<byte> header) =>
        GrainRecord.Join([("count", Formats.Int32.Encode(CollectionHeader.Parse(header).Count))]);

    private FeedValue? Recall(StateId id, ReadOnlyMemory<byte> stored)
    {
        if (transaction.DecodedStates.Find(id, stored) is not Conversion known || known.Members != transaction.Members)
            return null;
        _steps = known.Steps;
        ChargeReader();
        return known.Value;
    }

    private void Keep(StateId id, ReadOnlyMemory<byte> stored, FeedValue value) =>
        transaction.DecodedStates.Add(
            id,
            stored,
            new Conversion(transaction.Members, value, _steps),
            value.Bytes!.Length
        );

    private void Begin(GrainClass grain, GrainPath path)
    {
        // Announcing a call takes longer than converting a small value, so a page announces each class only once.
        if (_announced.Add(grain))
            transaction.Announce(path, call);
        _steps = 0;
    }

    private void ChargeReader() => GrainMeter.Charge(Math.Min(_steps, GrainPrices.MaxViewSteps));

    /// <param name="stored">Empty for a state whose default the grain has not stored.</param>
    /// <returns>Null if that default depends on the call.</returns>
    private byte[]? Convert(ValueSource source, GrainPath path, ReadOnlyMemory<byte> stored)
    {
        var what = new ValueName("The state", path);
        var reading = new CallBudget();
        var writing = new CallBudget();
        using var probe = new GrainTransaction(
            transaction.Classes,
            _emptyState ??= new(new OrderedStore()),
            transaction.Format,
            new(ProbeCall with { FormatVersion = transaction.Format.Version }),
            ProbeCall.Client,
            reading,
            transaction.Members
        )
        {
            ClientInfo = ProbeCaller,
        };
        try
        {
            var reader = new ValueReader(probe) { KnownMembers = [] };
            var value = stored.IsEmpty
                ? GrainFacet.CreateDefault(source.Codec)
                : reader.ReadStored(source.Codec, stored, ValueUse.State, what);
            if (stored.IsEmpty && probe.EnvironmentReads > 0)
                return null;
            if (value is PartialFields fields)
                value = AddDefaults(probe, source.Grain, path, fields);
            if (source.Facet?.Name == GrainRecord.Journal)
                value = source.Grain.Upcasters.Apply(value!);
            GrainMeter.Use(writing); // until the probe is disposed
            return ValueWriter.ToFeed(source.Codec, value, what, reader.KnownMembers);
        }
        finally
        {
            _steps += reading.Steps + writing.Steps;
        }
    }

    /// <summary>Completes a grain's fields, unless their defaults may depend on the call.</summary>
    private object AddDefaults(GrainTransaction probe, GrainClass grain, GrainPath path, PartialFields fields)
    {
        _emptyState = null;
        var reads = probe.EnvironmentReads;
        var blank = new GrainActivation(probe, grain, path, isBlank: true);
        blank.Close();
        if (probe.EnvironmentReads != reads || blank.HasUsedCall)
            return fields;
        grain.Fields.Assign(blank.Instance, fields);
        return blank.Instance;
    }

    private sealed record Conversion(MemberKeys Members, FeedValue Value, long Steps);
}
