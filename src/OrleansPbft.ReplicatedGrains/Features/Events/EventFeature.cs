namespace OrleansPbft.ReplicatedGrains;

/// <summary>A component of an activation that is notified of the events which its grain publishes.</summary>
internal interface IEventRecorder
{
    void OnPublished(StoredEvent published, EventPosition position);
}

/// <summary>Appends to the <see cref="EventLog"/>s, and answers their subscribers.</summary>
internal sealed class EventFeature : CheckedFeature
{
    private readonly SortedSet<string> _importedLogs = new(StringComparer.Ordinal);

    public static void Publish(GrainActivation publisher, object @event)
    {
        @event = publisher.Class.Codecs.OpenEvent(@event);
        var type = @event.GetType();
        var data = ValueWriter.ToPayload(publisher.Class.Codecs.Of(type), @event, "The event");
        publisher.Transaction.UseSchema(publisher.Class, MessageSlot.OfEvent(type));
        var published = new StoredEvent(
            default,
            default,
            publisher.Path.Key,
            TypeNames.DescribeByAlias(type),
            data,
            TypeNames.NamespaceOf(type)
        )
        {
            Class = KnownTypes.NameIfGeneric(type),
        };
        RequireNotRetired(publisher.Class, published);
        var position = Append(publisher.Transaction, publisher.Path.Name, published);
        publisher.HasPublished = true;
        publisher.GetComponent<IEventRecorder>()?.OnPublished(published, position);
    }

    /// <exception cref="OperationRejectedException">The publisher retires the event, so no subscriber would get it.</exception>
    public static void RequireNotRetired(GrainClass publisher, StoredEvent published)
    {
        if (published.FindRetirement(publisher) is { } name)
            throw new OperationRejectedException(
                $"{publisher.Type.Name} has [RetiredEvent(\"{name}\")], so it cannot publish {published.Name}. Publish a class with another name. See 'pbft docs grain-changes events-and-waiting-work'."
            );
    }

    /// <summary>
    /// Appends an event to the named log of events that clients read. The event gets the agreed time and the next
    /// position in the order of all events. Returns that position.
    /// </summary>
    public static EventPosition Append(GrainTransaction transaction, string log, StoredEvent @event)
    {
        transaction.RequireWriter("publish an event, or call an observer");
        transaction.Budget.Charge(GrainPrices.StepsPerRecord);
        @event = @event with
        {
            Position = transaction.Ordered.NextPosition(),
            Time = transaction.Timestamp.Microseconds,
        };
        new EventLog(transaction.State, log).Append(
            @event,
            transaction.Ordered.Topics,
            usesMetadata: transaction.Format.JoinsRows
        );
        return @event.Position;
    }

    /// <summary>Returns the log that a call of a subscriber names, and the key that it selects; null for other calls.</summary>
    public static (string Log, string? Key)? SourceOf(BuiltInCall call) =>
        call.Name is nameof(GrainCall.ReadEvents) or nameof(GrainCall.WaitForEvents) or nameof(GrainCall.LatestEvent)
            ? (call.Required<string>(0), call.Argument<string?>(1))
            : null;

    /// <summary>Answers a subscriber that may read the events of this key, or of all keys if it is null.</summary>
    /// <param name="findRetired">Lists an entry's retired members, if they are not those of its own class.</param>
    /// <param name="tenures">The parts of the key's past that the subscriber may read; null for all.</param>
    public static byte[] Answer(
        BuiltInCall call,
        string name,
        string? key,
        Func<EventPage, EventPage>? restrict = null,
        Tenure[]? tenures = null,
        Func<StoredEvent, string[]?>? findRetired = null
    )
    {
        var transaction = call.Transaction;
        var log = new EventLog(transaction.State, name);
        if (call.Name == nameof(GrainCall.ReadEvents))
        {
            var page = log.Read(
                key,
                call.Argument<EventPosition?>(2),
                transaction.Call!.Runner.Options.MaxResultDataBytes,
                published =>
                    tenures?.Any(tenure => tenure.Includes(published.Position)) == false
                    || (
                        published.FindSender() is { } sender
                        && published.Position < new ErasureMark(transaction.State, sender).Position
                    )
                        ? null
                        : published.WithoutRetired(PublisherOf(published)),
                findRetired ?? (published => published.FindRetiredMembers(PublisherOf(published)))
            );
            return ServiceJson.Encode(restrict?.Invoke(page) ?? page);
        }

        if (call.Name == nameof(GrainCall.LatestEvent))
            return ServiceJson.Encode(log.LatestOf(key));
        if (log.IsAtEnd(key, call.Argument<EventPosition>(2)))
            call.Transaction.Call!.Awaited = log.TopicsOf(key);
        return ServiceJson.Encode<object?>(null);

        GrainClass? PublisherOf(StoredEvent published) => call.Transaction.Classes.Find(published.Publisher ?? name);
    }

    /// <remarks>The features that have logs of their own come earlier, and answer for those.</remarks>
    public override byte[]? TryAnswer(BuiltInCall call)
    {
        if (SourceOf(call) is not var (_, key))
            return null;
        key = key is null ? null : call.Class.Interface.Normalize(key);
        var tenures = call.FindTenures(GrainData.Events, key);
        if (Array.Exists(tenures, static tenure => tenure.Until is null))
            return Answer(call, call.Class.Name, key, tenures: tenures);
        if (tenures is [] || call.Name != nameof(GrainCall.ReadEvents))
            throw call.Refuse(call.Class, GrainData.Events, key);

        // The owner of a deleted grain gets that grain's events, and then the refusal. It learns nothing of a later grain.
        return Answer(
            call,
            call.Class.Name,
            key,
            page =>
                page.Events is [.., var last] ? new(page.Events, last.Position, HasMore: true, IsExpired: false)
                : (page.HasMore || page.IsExpired)
                && Array.Exists(tenures, tenure => page.Position < tenure.Until?.Position)
                    ? page
                : throw call.Refuse(call.Class, GrainData.Events, key),
            tenures
        );
    }

    public override void FindLosses(StoredStateCheck check)
    {
        foreach (var log in EventLog.PublishersIn(check.State))
        {
            // In a log that belongs to no class, either all events name their publisher, or none has a class.
            foreach (
                var published in new EventLog(check.State, log).All.TakeWhile(next =>
                    (next.Publisher ?? log) is not ['~', ..]
                )
            )
            {
                if (
                    check.Classes.Find(published.Publisher ?? log) is { } grain
                    && !check.Losses.ContainsKey(grain.Name)
                    && FindLoss(check, grain, published) is { } loss
                )
                    check.Losses.Add(grain.Name, loss);
            }
        }
    }

    public override bool TryImport(GrainImport import, RowKind kind, string key, ReadOnlyMemory<byte> value)
    {
        if (kind.Prefix == EventLog.HeaderPrefix)
            _importedLogs.Add(key[kind.Prefix.Length..]);
        return false;
    }

    /// <remarks>An empty log would accept the default position, although its events were left out.</remarks>
    public override void EndChecking(GrainImport import)
    {
        foreach (var log in _importedLogs)
            new EventLog(import.State, log).Expire(import.Start);
    }

    /// <summary>Subscribers must still be able to read the events and stream items that are kept.</summary>
    public static string? FindLoss(StoredStateCheck check, GrainClass grain, StoredEvent published)
    {
        // A publisher records its schema. Without one, the class has only the name of a removed type.
        if (published.Publisher is not null && !check.State.Contains(grain.SchemaKey))
            return $"A removed grain type {grain.Name} has published stream items that are still kept, and the readers of this class could read them. Give it another name.";
        check.Retired.Grain = new(grain.Name, published.Key);
        if (published.FindRetirement(grain) is { } retired)
        {
            check.Retired.Add(RetiredValues.Events, retired, count: 1);
            return null;
        }

        var kind = published.Publisher is null ? "event" : "stream item";
        var retire = $"[RetiredEvent(\"{published.Name}\")] on {grain.Type.Name}";
        if (published.FindType(grain.KnownTypes) is not { } type)
        {
            if (published.Class is { } name)
                return $"{grain.Name} has kept {kind}s of the class {name}, which is gone. Give a renamed class its old full name as an [Alias], or put {retire}.";
            // An event of a .NET type or an anonymous type cannot be found by its name.
            return
                published.Namespace?.Split('.')[0] == "System" || published.Name.Contains('<', StringComparison.Ordinal)
                ? null
                : $"{grain.Name} has kept events of the class {published.Namespace}.{published.Name}, which is gone. Give a renamed class its old full name as an [Alias], or put {retire}.";
        }

        try
        {
            check.Reader.ReadPayload(
                grain.Codecs.Of(type),
                published.Data,
                $"{grain.Name} has a kept {kind} {published.Name} that"
            );
            return null;
        }
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            return $"{failure.Message} Keep its members, or name them in [Retired] on that class. To give up these {kind}s, put {retire}, and publish a class with another name.";
        }
    }
}
