namespace OrleansPbft.ReplicatedGrains;

/// <summary>Decides who may see a grain call in the ledger. No code of the application runs.</summary>
/// <remarks>
/// Only the directly called grain counts. Otherwise a less protected grain that the call also changed would expose the
/// call's arguments and result.
/// </remarks>
internal sealed class LedgerReaders(
    ServiceState state,
    GrainClasses classes,
    RoleAuthorityList authority,
    ClusterId cluster,
    ProtocolOptions options
)
{
    /// <summary>Arguments and results tell as much as the values in a history do, so they need the same rights.</summary>
    private static readonly GrainData[] Rights = [GrainData.History, GrainData.State];

    /// <inheritdoc cref="ILedgerAccess.MayRead"/>
    public bool MayRead(ClientId reader, RecordedCall recorded)
    {
        var isOwn = recorded.Client == reader;
        GrainCall call;
        (string Type, string? Key) subject;
        string[] keys;
        bool isSigned;
        try
        {
            var signed = SignedCall.TryParse(recorded.Operation.Span);
            isOwn |= signed?.Signer == reader;
            call = signed?.Call ?? GrainCall.Decode(recorded.Operation.Span);
            subject = SubjectOf(call);
            isSigned = signed is not null;
            keys = subject.Key is { } one ? [one] : KeysInPage(call, recorded.Result, isSigned);
        }
        catch (Exception malformed)
            when (malformed is OperationRejectedException or JsonException or InvalidOperationException)
        {
            return isOwn; // the operation is not a valid call, so no class allows reading it
        }

        // The position follows all that the call has published, and the moment at which it may have made its grain.
        EventPosition position = new(recorded.Sequence, recorded.Position, int.MaxValue);
        var (type, key) = subject;
        if (
            IsRemoved(type, recorded, isOwn, isSigned)
            || Array.Exists(keys, shown => position < FindErasure(new(type, shown)))
            || IsOfFeed(call)
        )
            return false;
        return isOwn
            || call is { Grain: "", Call: nameof(GrainCall.Remind) }
            || (classes.Find(call.Grain) is { } grain && Allows(grain, key, reader, position));
    }

    /// <summary>An ordered read of a projection has the values of many grains, and nobody needs its receipt.</summary>
    private static bool IsOfFeed(GrainCall call) =>
        call
            is {
                Grain: "",
                Call: nameof(GrainCall.ReadChanges) or nameof(GrainCall.ScanValues) or nameof(GrainCall.ReadValue)
            };

    private static bool IsPageOfStates(GrainCall call) =>
        call is { Grain: "", Call: nameof(GrainCall.ListStates) or nameof(GrainCall.FindStates), Args: [_, ..] };

    /// <summary>Finds what a call has returned; null if it has failed, which a signed call records as its outcome.</summary>
    private static ReadOnlyMemory<byte>? FindValue(OperationResult result, bool isSigned) =>
        result.Status == ExecutionStatus.Done
        && (isSigned ? SignedOutcome.Read(result.Data).Result : result) is { Status: ExecutionStatus.Done } returned
            ? returned.Data
            : default(ReadOnlyMemory<byte>?);

    /// <summary>Lists the grains whose states a read has returned; none for other calls.</summary>
    private static string[] KeysInPage(GrainCall call, OperationResult result, bool isSigned) =>
        IsPageOfStates(call) && FindValue(result, isSigned) is { } page
            ? [.. ServiceJson.Decode<StatePage>(page.Span).Grains.Select(static grain => grain.Key)]
            : [];

    /// <summary>Finds the grain whose data a call has. The key is null for a read of several grains, or of an unknown type.</summary>
    private (string Type, string? Key) SubjectOf(GrainCall call)
    {
        var (type, key) = call switch
        {
            { Grain: not "" } => (call.Grain, call.Key),
            {
                Call: nameof(GrainCall.GetState)
                    or nameof(GrainCall.ReadState)
                    or nameof(GrainCall.ReadEntries)
                    or nameof(GrainCall.ReadHistory)
                    or nameof(GrainCall.ReadEvents),
                Args: [var first, var second, ..]
            } => (ServiceJson.Decode<string?>(first.Json.Span) ?? "", ServiceJson.Decode<string?>(second.Json.Span)),
            _ when IsPageOfStates(call) => (ServiceJson.Decode<string?>(call.Args[0].Json.Span) ?? "", null),
            _ => ("", null),
        };
        return classes.Find(type) is { } grain
            ? (grain.Name, key is null ? null : grain.Interface.Normalize(key))
            : (type, null);
    }

    /// <summary>True if a call may have data that an upgrade has removed since, and whose past is hidden.</summary>
    private bool IsRemoved(string type, RecordedCall recorded, bool isOwn, bool isSigned)
    {
        var (time, sequence) = (recorded.Time.Microseconds, recorded.Sequence.Value);
        if (classes.Find(type) is not { } grain)
            return (type is [not '~', ..] && FindValue(recorded.Result, isSigned) is not null) // so the type has existed
                || new RemovalTimes(state).Of(type).Any(removal => removal.IsAfter(time, sequence));

        // A local cluster has no epochs that bound a removal without a time. Its callers must still get new receipts.
        var isRecent = RemovedPast.IsOfThisEpoch(sequence, options) || (isOwn && options.Start == default);
        return new RemovedPast(state, grain).FindHiding(time, sequence, isRecent) is not [];
    }

    /// <remarks>FormatVersion 1 has left no mark, but a history begins with the call that has erased it.</remarks>
    private EventPosition? FindErasure(GrainPath grain) =>
        new ErasureMark(state, grain).Position
        ?? (
            new HistoryStore(state, grain).FindErasure() is { } entry && entry.Cluster == $"{cluster}"
                ? new(new(entry.Sequence), entry.Operation, 0)
                : null
        );

    private bool Allows(GrainClass grain, string? key, ClientId reader, EventPosition position)
    {
        var (owners, client) = (
            new OwnerStore(state, classes, GrainFormat.Of(options)),
            new ClientDirectory(state, authority).Find(reader)
        );
        var lacking = Array.FindAll(Rights, right =>
            !owners.FindTenures(grain, right, client, key).Any(tenure => tenure.Includes(position))
        );
        return lacking is []
            || (
                Array.TrueForAll(lacking, right => owners.AwaitsFill(grain, right, client, key))
                    ? throw BuiltInError.Reject("owners-pending", grain.Name)
                    : false
            );
    }
}
