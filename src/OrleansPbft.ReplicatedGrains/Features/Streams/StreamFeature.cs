namespace OrleansPbft.ReplicatedGrains;

/// <summary>Orleans' streams and grain observers. Clients read the items and calls from logs of events.</summary>
internal sealed class StreamFeature : CheckedFeature
{
    private static readonly ConditionalWeakTable<GrainClass, string[]> Retired = [];

    public override void OnDeleting(GrainActivation grain) =>
        new Subscriptions(grain.Transaction.State).RemoveAll(grain.Path);

    public override bool TryDeleteOneOf(RunningCall call, string type)
    {
        var prefix = $"{Subscriptions.ByGrain}{type}/";
        if (call.State.Keys(prefix).FirstOrDefault() is not { } key)
            return false;
        var (grain, stream) = Subscriptions.Parse(prefix + key);
        new Subscriptions(call.State).Remove(stream, grain);
        return true;
    }

    public override byte[]? TryAnswer(BuiltInCall call) =>
        EventFeature.SourceOf(call) switch
        {
            (ObserverCall.Log, _) => call.Transaction.User is null
                ? EventFeature.Answer(call, ObserverCall.Log, $"{call.Transaction.Caller}", findRetired: published =>
                    published.FindSender() is { } sender && call.Transaction.Classes.Find(sender.Name) is { } grain
                        ? FindRetiredMembers(grain)
                        : null
                )
                : throw new UnauthorizedAccessException(
                    "A user may not read the calls of the server's observers. Create the observer directly with the client that ForUser returns."
                ),
            var (log, key) when log.StartsWith(StreamPath.LogPrefix, StringComparison.Ordinal) => EventFeature.Answer(
                call,
                StreamPath.Parse($"{log[StreamPath.LogPrefix.Length..]}/{key ?? "*"}").Log,
                key,
                page => Restrict(page, call.Transaction, key)
            ),
            _ => null,
        };

    public override void FindLosses(StoredStateCheck check)
    {
        foreach (var (path, stream, subscription) in new Subscriptions(check.State).All)
        {
            if (check.FindLoss(path, subscription.FindLoss) is { } loss)
                check.Losses.TryAdd(path.Name, $"{path} subscribes to {stream}, but {loss}");
        }
    }

    public override bool TryImport(GrainImport import, RowKind kind, string key, ReadOnlyMemory<byte> value)
    {
        if (kind.Prefix != Subscriptions.ByGrain)
            return false;
        var (grain, stream) = Subscriptions.Parse(key);
        var subscription = GrainImport.Read<Subscription>(value);
        new Subscriptions(import.State).Set(stream, grain, subscription);
        if (subscription.Caller is { Relay: null, Client: var maker })
            import.Keys.TryAdd(maker, null);
        return true;
    }

    public override string? CheckImported(StoredStateCheck check, RowKind kind, string key) =>
        kind.Prefix == Subscriptions.ByGrain && Subscriptions.Parse(key) is var (grain, stream)
            ? check.FindLoss(grain, new Subscriptions(check.State).Find(stream, grain)!.FindLoss)
            : null;

    /// <summary>Ends a page at the first item that the caller may not read. Skipping it would leave an unnoticed gap.</summary>
    private static EventPage Restrict(EventPage page, GrainTransaction transaction, string? key)
    {
        var readable = page
            .Events.TakeWhile(published =>
                published.Publisher is null
                || transaction.Caller is null
                || transaction
                    .Classes.Find(published.Publisher)
                    ?.AllowsRead(
                        GrainData.Events,
                        transaction.CallerInfo,
                        OwnerRows.Matches(key, transaction.CallerInfo)
                    ) == true
            )
            .ToArray();
        if (readable.Length == page.Events.Count)
            return page;
        if (readable is [.., var last])
            return new(readable, last.Position, HasMore: true, IsExpired: false);
        var token = OrleansStreams.TokenOf(page.Events[0].Position);
        throw new UnauthorizedAccessException(
            $"The next item is from {page.Events[0].Publisher}, whose events this client may not read. See [AllowRead]. To skip it, subscribe with the token ({token.SequenceNumber}, {token.EventIndex})."
        );
    }

    /// <summary>Lists the members that a class has retired from the arguments of its observers; null if there are none.</summary>
    private static string[]? FindRetiredMembers(GrainClass sender) => Retired.GetValue(sender, static sender => [
                .. (
                    from part in sender.Values
                    where part.Codec.Type.IsAssignableTo(typeof(IGrainObserver))
                    from contract in part.Codec.Type.GetInterfaces().Append(part.Codec.Type)
                    from method in contract.GetMethods()
                    from parameter in method.GetParameters()
                    from name in RetiredMembers.NamesIn(sender.Codecs.Of(parameter.ParameterType))
                    select name
                )
                    .Distinct()
                    .Order(StringComparer.Ordinal),
            ]) is [_, ..] names ? names : null;
}
