namespace OrleansPbft.GrainStore;

/// <summary>The stored form of each kind of <see cref="ScheduledWork"/>.</summary>
internal static class WorkFormat
{
    public static ScheduledWork Map(ref RecordCodec c, ScheduledWork? r)
    {
        var kind = c.Of("$type"u8, r is null ? null : KindOf(r));
        Head head = new(
            c.Of("grain"u8, r?.Grain),
            c.Of("key"u8, r?.Key),
            c.Of("name"u8, r?.Name),
            c.Of("due"u8, r?.Due)
        );
        var origin = c.Of("origin"u8, r?.Origin, Presence.Optional);
        var postponements = c.Of("postponements"u8, r?.Postponements, Presence.Optional);
        var waitingSince = c.Of("waitingSince"u8, r?.WaitingSince, Formats.Int64OrNull, Presence.Optional);
        var hold = c.Of("hold"u8, r?.Hold, Presence.Optional);
        var lastError = c.Of("lastError"u8, r?.LastError, Presence.Added);
        var work = kind switch
        {
            Reminder.Kind => Map(ref c, head, r as Reminder),
            "call" => Map(ref c, head, r as OneWayCall),
            "item" => Map(ref c, head, r as StreamItem),
            "callback" => Map(ref c, head, r as OutboxCallback),
            _ => Map(ref c, head, r as GrainScan, kind),
        };
        return r
            ?? work with
            {
                Origin = origin,
                Postponements = postponements,
                WaitingSince = waitingSince,
                Hold = hold,
                LastError = lastError,
            };
    }

    private static string KindOf(ScheduledWork work) =>
        work switch
        {
            Reminder => Reminder.Kind,
            OneWayCall => "call",
            StreamItem => "item",
            OutboxCallback => "callback",
            IndexFill => IndexFill.Kind,
            IndexDrop => IndexDrop.Kind,
            MetadataJoin => MetadataJoin.Kind,
            OwnerFill => OwnerFill.Kind,
            MigrationScan => MigrationScan.Kind,
        };

    private static Reminder Map(ref RecordCodec c, Head h, Reminder? r) =>
        new(
            h.Grain,
            h.Key,
            h.Name,
            h.Due,
            c.Of("first"u8, r?.First),
            c.Of("period"u8, r?.Period),
            c.Of("failures"u8, r?.Failures, Presence.Optional)
        );

    private static OneWayCall Map(ref RecordCodec c, Head h, OneWayCall? r) =>
        new(
            h.Grain,
            h.Key,
            h.Name,
            h.Due,
            c.Of("position"u8, r?.Position, Formats.PositionText),
            c.Of("sender"u8, r?.Sender),
            c.Of("caller"u8, r?.Caller),
            c.Of("args"u8, r?.Args, Payload.ArrayFormat)
        );

    private static StreamItem Map(ref RecordCodec c, Head h, StreamItem? r) =>
        new(
            h.Grain,
            h.Key,
            h.Name,
            h.Due,
            c.Of("position"u8, r?.Position, Formats.PositionText),
            c.Of("sender"u8, r?.Sender),
            c.Of("published"u8, r?.Published, Formats.PositionText),
            c.Of("type"u8, r?.Type),
            c.Of("item"u8, r?.Item),
            c.Of("error"u8, r?.Error, Presence.Optional)
        )
        {
            SubscribersAsOf = c.Of("subscribersAsOf"u8, r?.SubscribersAsOf, Formats.Int64OrNull, Presence.Optional),
            Missed = c.Of("missed"u8, r?.Missed, Presence.Optional),
            Class = c.Of("class"u8, r?.Class, Presence.Optional) ?? "",
            IsImplicit = c.Of("isImplicit"u8, r?.IsImplicit, Presence.Optional),
        };

    private static OutboxCallback Map(ref RecordCodec c, Head h, OutboxCallback? r)
    {
        var position = c.Of("position"u8, r?.Position, Formats.PositionText);
        var sender = c.Of("sender"u8, r?.Sender, Presence.Optional);
        return new(
            h.Grain,
            h.Key,
            h.Name,
            h.Due,
            position,
            c.Of("id"u8, r?.Id, Formats.Id),
            c.Of("status"u8, r?.Status, StoredAnswer.StatusFormat),
            c.Of("answers"u8, r?.Answers),
            c.Of("failures"u8, r?.Failures, Presence.Optional)
        )
        {
            Sender = sender,
        };
    }

    private static ScheduledWork Map(ref RecordCodec c, Head h, GrainScan? r, string kind)
    {
        var (prefix, last) = (c.Of("prefix"u8, r?.Prefix), c.Of("last"u8, r?.Last));
        var suspects = c.Of("suspects"u8, r?.Suspects, Presence.Optional);
        GrainScan scan = kind switch
        {
            IndexFill.Kind => new IndexFill(h.Grain, h.Key, h.Name, h.Due),
            IndexDrop.Kind => new IndexDrop(h.Grain, h.Key, h.Name, h.Due),
            MetadataJoin.Kind => new MetadataJoin(h.Grain, h.Key, h.Name, h.Due),
            OwnerFill.Kind => new OwnerFill(h.Grain, h.Key, h.Name, h.Due),
            MigrationScan.Kind => new MigrationScan(h.Grain, h.Key, h.Name, h.Due)
            {
                Retries = c.Of("retries"u8, (r as MigrationScan)?.Retries, Presence.Optional),
                Entry = c.Of("entry"u8, (r as MigrationScan)?.Entry, Presence.Optional),
                Error = c.Of("error"u8, (r as MigrationScan)?.Error, Presence.Optional),
            },
            _ => throw new CodecException($"has an unknown {Formats.Discriminator}."),
        };
        return scan with { Prefix = prefix, Last = last, Suspects = suspects };
    }

    private readonly record struct Head(string Grain, string Key, string Name, long Due);
}
