namespace OrleansPbft.ReplicatedGrains;

/// <summary>Writes the <see cref="ChangeFeed"/>, and answers the projections that follow it.</summary>
internal sealed class FeedFeature : CallFeature
{
    public override void Reconcile(RunningCall call) =>
        new ChangeFeed(call.State, call.Classes, call.Format).FollowClasses(call.Ordered!);

    public override void Charge(RunningCall call) => FeedOf(call)?.Charge(call.Start);

    public override void AfterCall(RunningCall call) => FeedOf(call)?.Record(call.Ordered!, call.Start);

    public override void OnSchemaChanged(RunningCall call, GrainClass grain, string[] members)
    {
        // A removal hides values in old entries, and a member whose versions are kept may be gone.
        if (
            grain.FeedsHistory(call.Format)
            && (members is not [] || new RemovalTimes(call.State).Of(grain.Name) is not [])
        )
            members = [.. members, ValueSource.History];
        if (grain.IsFed)
            new ChangeFeed(call.State, call.Classes, call.Format).Invalidate(grain, members, call.Ordered!);
    }

    public override byte[]? TryAnswer(BuiltInCall call) =>
        call.Name switch
        {
            nameof(GrainCall.ReadChanges) => AskFeed(OpenFeed(call, flag: 3), call, feed =>
                feed.ReadChanges(call.Argument<EventPosition?>(2))
            ),
            nameof(GrainCall.ScanValues) => Scan(call),
            nameof(GrainCall.ReadValue) => ReadValue(call),
            // Anybody may learn the feed's position, but not the keys in it.
            not nameof(GrainCall.ReadEvents) when EventFeature.SourceOf(call) is (ChangeFeed.Log, _) =>
                EventFeature.Answer(call, ChangeFeed.Log, key: null),
            _ => null,
        };

    /// <returns>Null if the call has nothing for the feed. Only a loaded grain changes its rows.</returns>
    private static ChangeFeed? FeedOf(RunningCall call) =>
        call.Ordered is not null && call.SchemaUses.Exists(static use => use.Grain.IsFed)
            ? new(call.State, call.Classes, call.Format)
            : null;

    private static byte[] AskFeed<T>(FeedQuery feed, BuiltInCall call, Func<FeedQuery, T> read)
        where T : class => ServiceJson.Encode(feed.Answer(call.Argument<EventPosition?>(1), read));

    private static byte[] Scan(BuiltInCall call)
    {
        var only = call.IsSet(3) ? GrainPath.Parse(call.Argument<string?>(4) ?? "") : null;
        return AskFeed(OpenFeed(call, flag: 3), call, feed => feed.Scan(call.Required<string>(2), only));
    }

    private static byte[] ReadValue(BuiltInCall call)
    {
        var (key, offset) = (call.Required<string>(2), call.Argument<int>(3));
        return call.Argument<string?>(4) is { } digest
            ? ServiceJson.Encode(OpenFeed(call, flag: 5).ReadFurtherPart(key, offset, digest))
            : AskFeed(OpenFeed(call, flag: 5), call, feed => feed.ReadPart(key, offset));
    }

    /// <param name="flag">The argument with which a reader accepts only its own grains. Those of 1.0.0 would take them for all.</param>
    private static FeedQuery OpenFeed(BuiltInCall call, int flag)
    {
        var acceptsOwned = call.IsSet(flag);
        // Without duplicates, the program limits the number of sources. Those of histories are charged for.
        var sources = call.Required<string[]>(0)
            .Distinct()
            .Select(source =>
                RequireSource(call, GrainPath.Parse(source ?? "") ?? throw call.Malformed(0), acceptsOwned)
            );
        return new(call.Transaction, [.. sources]);
    }

    private static ValueSource RequireSource(BuiltInCall call, GrainPath source, bool acceptsOwned)
    {
        var (name, member) = source;
        var grain = call.Transaction.Classes.Get(name);
        var limit = OwnedFeed.RequireReadable(call, grain, GrainData.Changes, acceptsOwned);
        if (grain.Name == name && member.Split(':', 2) is [ValueSource.History, .. var versioned])
        {
            var history = HistoryFeed.RequireSource(
                call,
                grain,
                versioned is [var list] ? list.Split(',') : [],
                acceptsOwned
            );
            return history with { OwnerOnly = history.OwnerOnly ?? limit };
        }

        var found = Array.Find(grain.Facets, facet => facet.Member == member);
        var hasFields = grain.Fields.Members.Members is not [];
        if (grain.Name == name && (found is not null || (member == GrainRecord.Fields && hasFields)))
            return new(grain, found) { OwnerOnly = limit };
        var existing = grain
            .Facets.Select(static facet => $"the {(facet.IsCollection ? "collection" : "state")} '{facet.Name}'")
            .Concat(hasFields ? ["its own fields, for MapFields"] : []);
        throw new OperationRejectedException(
            $"{name} has no {(member.EndsWith('/') ? "collection" : "state")} '{member.TrimEnd('/')}'. {grain.Name} has: {string.Join(", ", existing)}."
        );
    }
}
