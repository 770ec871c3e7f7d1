namespace OrleansPbft.Circles;

/// <summary>A circle's last settled entry. The cluster and the hosts move it with the same methods.</summary>
/// <param name="Digest">A hash chain over all entries and their outcomes.</param>
/// <param name="Failures">How many entries were <see cref="SlotState.NotAgreed"/>.</param>
/// <param name="Summary">From the last outcome; empty before the first.</param>
/// <param name="LogEnd">How many parts were ever settled, except those of renewals.</param>
internal sealed record Head(long Number, Digest Digest, long Failures, Bytes Summary, long LogEnd) : IArrayRecord<Head>
{
    public static Head Map(ref RecordCodec c, Head? r) =>
        new(
            c.Of("number"u8, r?.Number),
            c.OfDigest("digest"u8, r?.Digest),
            c.Of("failures"u8, r?.Failures),
            c.OfBytes("summary"u8, r?.Summary),
            c.Of("logEnd"u8, r?.LogEnd)
        );

    /// <summary>Digests everything on which the outcome of the next entry depends.</summary>
    public Digest BasisOf(Slot next) => CircleFormats.Chain(Digest, Digest.Of(next.Entry.Encode()));

    public Head Settle(Slot next, Digest outcome, Bytes summary, int parts) =>
        new(
            Number + 1,
            CircleFormats.Chain(BasisOf(next), outcome),
            Failures,
            summary,
            LogEnd + (next.Entry.IsRenewal ? 0 : parts)
        );

    public Head Fail(Slot next, SlotState state) =>
        Settle(next, Digest.Of([(byte)state]), Summary, parts: 0) with
        {
            Failures = Failures + (state == SlotState.NotAgreed ? 1 : 0),
        };
}

/// <summary>What the cluster has stamped on a submission or a renewal.</summary>
/// <param name="Submitter">The participant's name; empty for a renewal.</param>
/// <param name="Content">The digest of the <see cref="Signed"/> submission, or of the new charter.</param>
/// <param name="Time">The agreed time of the submission, in microseconds.</param>
internal sealed record Entry(long Number, string Submitter, ClientId Carrier, Digest Content, long Time, long Seed)
    : IArrayRecord<Entry>
{
    public bool IsRenewal => Submitter.Length == 0;

    public static Entry Map(ref RecordCodec c, Entry? r) =>
        new(
            c.Of("number"u8, r?.Number),
            c.Of("submitter"u8, r?.Submitter),
            c.Of("carrier"u8, r?.Carrier, Formats.Client),
            c.OfDigest("content"u8, r?.Content),
            c.Of("time"u8, r?.Time),
            c.Of("seed"u8, r?.Seed)
        );
}

/// <summary>The numbers are stored.</summary>
internal enum SlotState
{
    Waiting,
    Settled,

    /// <summary>No outcome can get the needed votes. Nothing has changed.</summary>
    NotAgreed,

    /// <summary>A renewal has displaced the entry, or this renewal was withdrawn. Nothing has changed.</summary>
    Dropped,
}

/// <summary>An entry with its votes, and later with its fate.</summary>
/// <param name="Id">See <see cref="Submission.IdOf"/>.</param>
/// <param name="Payer">The member that the entry and its rows are charged to; null for none.</param>
/// <param name="After">The head's digest after this entry.</param>
/// <param name="LogEnd">The head's <see cref="Head.LogEnd"/> after this entry.</param>
internal sealed record Slot(
    Entry Entry,
    string Id,
    string? Payer,
    Ballot[] Ballots,
    SlotState State = SlotState.Waiting,
    Digest After = default,
    long LogEnd = 0
) : IArrayRecord<Slot>
{
    public long Number => Entry.Number;

    public static Slot Map(ref RecordCodec c, Slot? r) =>
        new(
            c.Of("entry"u8, r?.Entry),
            c.Of("id"u8, r?.Id),
            c.Of("payer"u8, r?.Payer),
            c.Of("ballots"u8, r?.Ballots),
            (SlotState)c.Of("state"u8, (int?)r?.State),
            c.OfDigest("after"u8, r?.After),
            c.Of("logEnd"u8, r?.LogEnd)
        );
}

/// <summary>The latest <see cref="Vote"/> of one party on one entry.</summary>
internal sealed record Ballot(string Party, Digest Basis, Digest Outcome) : IArrayRecord<Ballot>
{
    public static Ballot Map(ref RecordCodec c, Ballot? r) =>
        new(c.Of("party"u8, r?.Party), c.OfDigest("basis"u8, r?.Basis), c.OfDigest("outcome"u8, r?.Outcome));
}

/// <summary>What a participant has done, for limits and for people. The numbers are those of entries.</summary>
/// <param name="OwnSignals">Its share of <see cref="QueueState.Signal"/>, for which it was not woken.</param>
internal sealed record Conduct(
    string Name,
    int Waiting = 0,
    long LastVoted = 0,
    long LastDiffered = 0,
    string Build = "",
    long OwnSignals = 0
) : IArrayRecord<Conduct>
{
    public static Conduct Map(ref RecordCodec c, Conduct? r) =>
        new(
            c.Of("name"u8, r?.Name),
            c.Of("waiting"u8, r?.Waiting),
            c.Of("lastVoted"u8, r?.LastVoted),
            c.Of("lastDiffered"u8, r?.LastDiffered),
            c.Of("build"u8, r?.Build),
            c.Of("ownSignals"u8, r?.OwnSignals)
        );
}

/// <summary>A key of an old or a new party wants the charter with this fingerprint next.</summary>
internal sealed record Approval(PublicKey Key, Digest Next) : IArrayRecord<Approval>
{
    public static Approval Map(ref RecordCodec c, Approval? r) =>
        new(c.OfKey("key"u8, r?.Key), c.OfDigest("next"u8, r?.Next));
}

/// <summary>The agreed outcome of the oldest waiting entry, while its parts arrive.</summary>
/// <param name="Expected">The digest of the next part.</param>
internal sealed record Agreed(Digest Outcome, long Time, Digest Expected, int Parts = 0, long PartBytes = 0)
    : IArrayRecord<Agreed>
{
    public static Agreed Map(ref RecordCodec c, Agreed? r) =>
        new(
            c.OfDigest("outcome"u8, r?.Outcome),
            c.Of("time"u8, r?.Time),
            c.OfDigest("expected"u8, r?.Expected),
            c.Of("parts"u8, r?.Parts),
            c.Of("partBytes"u8, r?.PartBytes)
        );
}

/// <summary>All that the cluster stores of a circle outside of its collections.</summary>
internal sealed record QueueState(CharterHeader Charter, Head Head) : IArrayRecord<QueueState>
{
    /// <summary>Counts all writes, so that of two answers the newer is known.</summary>
    public long Version { get; init; }

    /// <summary>Counts the writes that end long polls. Most votes are not among them.</summary>
    public long Signal { get; init; }

    /// <summary>The oldest entry that is kept.</summary>
    public long First { get; init; } = 1;

    /// <summary>The newest entry.</summary>
    public long Last { get; init; }

    /// <summary>The oldest part that is kept.</summary>
    public long LogStart { get; init; }

    public long LogBytes { get; init; }

    /// <summary>How many parts the rows include. It is below the head's end only after an outcome of several parts.</summary>
    public long Applied { get; init; }

    /// <summary>The <see cref="Slot.Payer"/> of the last settled outcome.</summary>
    public string? Payer { get; init; }

    public Agreed? Agreed { get; init; }

    /// <summary>The new charter, while a renewal is the only waiting entry.</summary>
    public CharterHeader? Next { get; init; }

    public Approval[] Approvals { get; init; } = [];

    /// <summary>The charter that has all the approvals that it needs.</summary>
    public CharterHeader? Approved { get; init; }

    public Conduct[] Conduct { get; init; } = [];

    /// <summary>The charter whose parties vote.</summary>
    public CharterHeader Voters => Next ?? Charter;

    /// <summary>True if a renewal must begin, or was withdrawn.</summary>
    public bool IsRenewalDue => Approved?.Digest != Next?.Digest;

    public static QueueState Map(ref RecordCodec c, QueueState? r) =>
        new(c.Of("charter"u8, r?.Charter), c.Of("head"u8, r?.Head))
        {
            Version = c.Of("version"u8, r?.Version),
            Signal = c.Of("signal"u8, r?.Signal),
            First = c.Of("first"u8, r?.First),
            Last = c.Of("last"u8, r?.Last),
            LogStart = c.Of("logStart"u8, r?.LogStart),
            LogBytes = c.Of("logBytes"u8, r?.LogBytes),
            Applied = c.Of("applied"u8, r?.Applied),
            Payer = c.Of("payer"u8, r?.Payer),
            Agreed = c.Of("agreed"u8, r?.Agreed),
            Next = c.Of("next"u8, r?.Next),
            Approvals = c.Of("approvals"u8, r?.Approvals),
            Approved = c.Of("approved"u8, r?.Approved),
            Conduct = c.Of("conduct"u8, r?.Conduct),
        };

    public Conduct ConductOf(string name) => Array.Find(Conduct, one => one.Name == name) ?? new(name);

    public long SignalFor(string name) => Signal - ConductOf(name).OwnSignals;

    public Digest? ApprovalOf(PublicKey key) => Array.Find(Approvals, one => one.Key == key)?.Next;

    /// <summary>Counts the current parties that want this charter next.</summary>
    public int CountApprovals(Digest next) => Approvals.Count(one => one.Next == next && Charter.IsParty(one.Key));

    /// <summary>A renewal waits while it would drop an entry whose disclosures may be on their way.</summary>
    public bool MayRenew(Instant now) =>
        IsRenewalDue
        && (Next is not null || Agreed is null || now >= new Instant(Agreed.Time).Plus(CircleLimits.UploadTime));
}
