using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;
using static OrleansPbft.Circles.CircleFormats;

namespace OrleansPbft.Circles;

/// <summary>The cluster's half of a circle (docs/internals/circles.md). It counts votes, and applies what they agree on.</summary>
/// <remarks>Any client may call it, because only the charter's keys can sign a message, and everything else is ciphertext.</remarks>
[AllowAnonymous, AllowRead(GrainData.Events)]
internal sealed partial class CircleGrain(
    [FromKeyedServices("slots")] IReplicatedDictionary<long, byte[]> slots,
    [FromKeyedServices("calls")] IReplicatedDictionary<long, byte[]> calls,
    [FromKeyedServices("ids")] IReplicatedDictionary<string, long> ids,
    [FromKeyedServices("log")] IReplicatedDictionary<long, byte[]> log,
    [FromKeyedServices("odd")] IReplicatedDictionary<string, byte[]> odd,
    [FromKeyedServices("even")] IReplicatedDictionary<string, byte[]> even,
    [FromKeyedServices("disclosures")] IReplicatedList<Disclosure> disclosures
) : ReplicatedGrain, ICircle
{
    /// <summary>One call evicts this many parts at most. That is more than it adds, so the log shrinks to its limit.</summary>
    private const int MaxEvicted = 8;

    [Id(0)]
    private byte[]? _stored;

    [NonSerialized]
    private QueueState? _state;

    [NonSerialized]
    private bool _wakes;

    private QueueState State
    {
        get => _state ??= Decode<QueueState>(_stored ?? throw Refuse("The cluster has no such circle."));
        set => _state = value;
    }

    private GrainTransaction Runtime => Activation.Transaction;

    /// <summary>A renewal fills the other dictionary, so that the rows change all at once.</summary>
    private IReplicatedDictionary<string, byte[]> Rows => int.IsOddInteger(State.Charter.Version) ? odd : even;

    private IReplicatedDictionary<string, byte[]> NextRows => int.IsOddInteger(State.Charter.Version) ? even : odd;

    public Task Found(byte[] header)
    {
        var first = Decode<CharterHeader>(header);
        if (first.FindProblem() is { } problem)
            throw Refuse(problem);
        if (first.Version != 1 || first.FoundedId != Key)
            throw Refuse("A circle's id is the beginning of its first charter's fingerprint.");
        _stored ??= new QueueState(first, new(0, first.Digest, 0, default, 0)).Encode();
        return Task.CompletedTask;
    }

    public Task<byte[]> Submit(byte[] submission, long after)
    {
        var signed = Decode<Signed>(RequireSize(submission));
        var body = Decode<Submission>(signed.Body);
        if (ids.TryGetValue(body.IdOf(signed.Key), out var number))
            return Answer(AdmissionStatus.Admitted);
        if (signed.Charter != State.Charter.Digest)
            return Answer(AdmissionStatus.OtherCharter);
        var name = Authenticate<Submission>(signed, State.Charter).Name;
        if (body.After < State.First - 1 || body.After > State.Last)
            return Answer(AdmissionStatus.Stale);
        if (State.Next is not null || State.ConductOf(name).Waiting >= CircleLimits.MaxWaitingPerKey)
            return Answer(AdmissionStatus.Busy);

        number = Enqueue(name, body.IdOf(signed.Key), Digest.Of(submission));
        (calls[number], ids[body.IdOf(signed.Key)]) = (submission, number);
        Note(name, static was => was with { Waiting = was.Waiting + 1 });
        Save(author: name);
        return Answer(AdmissionStatus.Admitted);

        Task<byte[]> Answer(AdmissionStatus status) =>
            Task.FromResult(new Admission(status, number, ViewOf(after)).Encode());
    }

    public Task<byte[]> Confirm(byte[] vote, byte[] part, long after)
    {
        var signed = Decode<Signed>(vote);
        var (number, basis, outcome, build) = Decode<Vote>(signed.Body);
        if (signed.Charter != State.Voters.Digest || number <= State.Head.Number || number > State.Last)
            return Reply(after); // late votes are normal
        if (Authenticate<Vote>(signed, State.Voters) is not { IsParty: true, Name: var name })
            throw Refuse("A guest cannot confirm calls.");
        if (
            build is not { Length: <= 32 }
            || !build.All(static sign => char.IsAsciiLetterOrDigit(sign) || sign is '.' or '-')
        )
            throw Refuse("A vote's build is malformed.");

        // A vote replaces the party's earlier one, because a host runs an entry again if its predecessor fails.
        var (slot, isLone) = (SlotAt(number), State.Last == State.Head.Number + 1);
        if (basis != State.Head.BasisOf(slot) && Array.Exists(CastOn(slot), one => one.Party == name))
            return Reply(after); // but one that was delayed must not replace the one that counts
        ChargeTo(slot.Payer);
        slot = slot with { Ballots = [.. slot.Ballots.Where(other => other.Party != name), new(name, basis, outcome)] };
        Store(slot);
        Note(name, was => was with { LastVoted = Math.Max(was.LastVoted, number), Build = build });
        Count();
        // Votes must get through a full state, and the limit of waiting entries bounds them. Rows have no such bound.
        Runtime.Ordered.IsExemptFromQuota = part is [] || State.Head.Number + 1 != number || !TryAccept(part);
        // The submitter of a lone entry votes last. The others need not hear of that vote before their next read.
        var missing = State.Voters.Parties.Where(party => !slot.Ballots.Any(one => one.Party == party.Name));
        _wakes &= !(isLone && name == slot.Entry.Submitter && number == State.Head.Number);
        _wakes |= isLone && missing.ToArray() is [var last] && last.Name == slot.Entry.Submitter;
        Save(author: name);
        return Reply(after);
    }

    public Task<byte[]> Upload(byte[] part, long after)
    {
        if (TryAccept(part))
            Save();
        return Reply(after);
    }

    public Task<byte[]> Apply(long after)
    {
        if (State.Applied == State.Head.LogEnd)
            return Reply(after);
        ChargeTo(State.Payer);
        ApplyNext(Decode<PartBody>(log[State.Applied]));
        _wakes = State.Applied == State.Head.LogEnd;
        Save();
        return Reply(after);
    }

    /// <remarks>Approving the current charter withdraws an approval.</remarks>
    public Task<byte[]> Approve(byte[] header, long after)
    {
        var signed = Decode<Signed>(header);
        var (next, current) = (Decode<CharterHeader>(signed.Body), State.Charter);
        if (signed.Charter != current.Digest)
            return Reply(after);
        var isWithdrawal = next.Digest == current.Digest;
        if (!isWithdrawal && (next.Previous != current.Digest || next.Version != current.Version + 1))
            throw Refuse("This charter does not renew the circle's.");
        if (next.FindProblem() is { } problem)
            throw Refuse(problem);
        if (!Authenticate<CharterHeader>(signed, current.IsParty(signed.Key) ? current : next).IsParty)
            throw Refuse("A guest cannot approve a charter.");

        var others = State.Approvals.Where(other => other.Key != signed.Key);
        var noted = State with { Approvals = isWithdrawal ? [.. others] : [.. others, new(signed.Key, next.Digest)] };
        // A newcomer's approval is kept only beside that of a party, or strangers could fill the list.
        noted = noted with { Approvals = [.. noted.Approvals.Where(one => noted.CountApprovals(one.Next) > 0)] };
        noted = noted with
        {
            Approved =
                IsApproved(noted, next) ? next
                : IsApproved(noted, State.Approved) ? State.Approved
                : null,
        };
        var renews = noted.MayRenew(Runtime.Timestamp);
        if (noted.Approvals.SequenceEqual(State.Approvals) && !(renews && next.Digest == noted.Approved?.Digest))
            return Reply(after);

        (State, _wakes) = (noted, true);
        while (renews && State.Head.Number < State.Last)
            Fail(SlotAt(State.Head.Number + 1), SlotState.Dropped);
        if (renews && State.Approved is { } approved)
        {
            Enqueue(submitter: "", id: "", approved.Digest);
            State = State with { Next = approved };
        }

        Count(); // a withdrawal lets the entries go on
        Save();
        return Reply(after);
    }

    /// <remarks>This is a transaction of its own, so that no subscriber can keep an entry from settling.</remarks>
    public Task Announce(long index) =>
        this.GetStreamProvider("any")
            .GetStream<Disclosure>(Disclosure.Stream, Key)
            .OnNextAsync(disclosures[(int)index]);

    private static bool IsApproved(QueueState state, CharterHeader? next) =>
        next is not null
        && state.CountApprovals(next.Digest) >= state.Charter.Needed
        && next.Parties.All(party => state.ApprovalOf(party.Key) == next.Digest);

    private static OperationRejectedException Refuse(string reason) => new(reason);

    private static byte[] RequireSize(byte[] message) =>
        message.Length <= CircleLimits.MaxMessageBytes
            ? message
            : throw Refuse($"A circle's message has at most {CircleLimits.MaxMessageBytes} bytes.");

    private static void Write(Cell[] cells, IReplicatedDictionary<string, byte[]> rows)
    {
        foreach (var cell in cells)
        {
            if (cell.IsRemoval)
                rows.Remove(cell.Name);
            else
                rows[cell.Name] = cell.Data.ToArray();
        }
    }

    private Signatory Authenticate<T>(Signed signed, CharterHeader header)
    {
        var signer = header.Find(signed.Key) ?? throw Refuse("The circle's charter does not have this key.");
        GrainMeter.Charge(GrainPrices.StepsPerToken);
        return signed.IsValid<T>(Caller) ? signer : throw Refuse("The signature is wrong, or is for another client.");
    }

    /// <summary>Otherwise the last party to confirm would pay for the rows of all callers.</summary>
    private void ChargeTo(string? member)
    {
        if (Runtime.CallId is not null)
            throw Refuse("This call cannot have an id, because another member would pay for keeping its result.");
        Runtime.Ordered.ChargeTo(member);
        Runtime.Call!.Runner.SetDeleter(member);
    }

    private long Enqueue(string submitter, string id, Digest content)
    {
        (State, _wakes) = (State with { Last = State.Last + 1 }, true);
        Entry entry = new(State.Last, submitter, Caller, content, Runtime.Timestamp.Microseconds, Random.NextInt64());
        Store(new(entry, id, Runtime.Member, []));
        return State.Last;
    }

    /// <summary>Finds the agreed outcome of the oldest waiting entry, and fails the entries that cannot get one.</summary>
    private void Count()
    {
        // A renewal waits only for the outcome that is agreed already, or a participant could put off its removal for ever.
        while (State.Head.Number < State.Last && (State.Agreed is not null || !State.IsRenewalDue))
        {
            var (slot, voters) = (SlotAt(State.Head.Number + 1), State.Voters);
            var cast = CastOn(slot);
            var (leading, most) = cast.CountBy(static one => one.Outcome)
                .DefaultIfEmpty()
                .MaxBy(static one => one.Value);
            if (most >= voters.Needed && leading != State.Agreed?.Outcome)
            {
                DropUpload();
                (State, _wakes) = (State with { Agreed = new(leading, Runtime.Timestamp.Microseconds, leading) }, true);
            }

            // An agreed outcome stands while any party still has it, because its disclosures may be on their way.
            if (Array.Exists(cast, one => one.Outcome == State.Agreed?.Outcome))
                return;
            DropUpload();
            if (most + voters.Parties.Count() - cast.Length >= voters.Needed)
                return;
            Fail(slot, SlotState.NotAgreed);
        }
    }

    private Ballot[] CastOn(Slot oldest) =>
        State.Head.BasisOf(oldest) is var basis ? Array.FindAll(oldest.Ballots, one => one.Basis == basis) : [];

    /// <remarks>Uploaded parts in the log are left for the next outcomes to overwrite.</remarks>
    private void DropUpload()
    {
        if (State is { Next: not null, Agreed: not null })
            NextRows.Clear();
        State = State with { Agreed = null };
    }

    /// <summary>Takes a part if it is the next of the agreed outcome. The last part settles the entry.</summary>
    private bool TryAccept(byte[] encoded)
    {
        if (State.Agreed is not { } agreed || State.Applied < State.Head.LogEnd)
            return false;
        var part = Decode<Part>(RequireSize(encoded));
        if (part.Digest != agreed.Expected)
            return false;
        var (slot, body) = (SlotAt(State.Head.Number + 1), Decode<PartBody>(part.Body));
        ChargeTo(slot.Payer);
        if (slot.Entry.IsRenewal)
            Write(body.Cells, NextRows);
        else if (agreed.Parts < CircleLimits.MaxParts)
            log[State.Head.LogEnd + agreed.Parts] = part.Body.ToArray();
        else
            throw Refuse($"An outcome has at most {CircleLimits.MaxParts} parts.");

        agreed = agreed with
        {
            Expected = part.Next,
            Parts = agreed.Parts + 1,
            PartBytes = agreed.PartBytes + part.Body.Length,
        };
        State = State with { Agreed = agreed };
        if (part.Next == Digest.Zero)
            Settle(slot, agreed, body);
        return true;
    }

    private void Settle(Slot slot, Agreed agreed, PartBody last)
    {
        if (last.Summary.Length > 1024 || last.Disclosures.Length > CircleLimits.MaxDisclosures)
            throw Refuse("The outcome's summary or disclosures are too large.");
        var head = State.Head.Settle(slot, agreed.Outcome, last.Summary, agreed.Parts);
        NoteDiffering(slot, CastOn(slot).Where(one => one.Outcome != agreed.Outcome));
        Close(slot with { State = SlotState.Settled, Ballots = [] }, head);
        if (State.Next is { } next)
        {
            Rows.Clear();
            State = State with { Charter = next };
            EndRenewal(keepsApprovals: false);
        }
        else
        {
            State = State with { LogBytes = State.LogBytes + agreed.PartBytes, Payer = slot.Payer };
            if (agreed.Parts == 1)
                ApplyNext(last);
        }

        foreach (var value in last.Disclosures)
            Disclose(value);
        Count();
    }

    private void Disclose(DisclosedValue value)
    {
        if (!value.IsWithinLimits)
            throw Refuse("A disclosure is too large.");
        Disclosure disclosure = new(Key, disclosures.Count, value.Name, value.Json, Now);
        disclosures.Add(disclosure);
        Publish(disclosure);
        GrainFactory.GetGrain<ICircle>(Key).Announce(disclosure.Index).GetAwaiter().GetResult(); // only queues the call
    }

    private void Fail(Slot slot, SlotState state)
    {
        var cast = state == SlotState.NotAgreed ? CastOn(slot) : [];
        NoteDiffering(slot, cast);
        DropUpload();
        Close(slot with { State = state, Ballots = cast }, State.Head.Fail(slot, state));
        if (slot.Entry.IsRenewal)
            EndRenewal(keepsApprovals: state == SlotState.Dropped);
    }

    private void EndRenewal(bool keepsApprovals) =>
        State = State with
        {
            Next = null,
            Approvals = keepsApprovals ? State.Approvals : [],
            Approved = keepsApprovals ? State.Approved : null,
            Conduct = [.. State.Charter.Signatories.Select(one => State.ConductOf(one.Name))],
        };

    private void Close(Slot slot, Head head)
    {
        Store(slot with { After = head.Digest, LogEnd = head.LogEnd });
        (State, _wakes) = (State with { Head = head, Agreed = null }, true);
        if (calls.Remove(slot.Number))
            Note(slot.Entry.Submitter, static was => was with { Waiting = was.Waiting - 1 });
        if (head.Number - State.First < CircleLimits.MaxKept)
            return;
        ids.Remove(SlotAt(State.First).Id);
        slots.Remove(State.First);
        State = State with { First = State.First + 1 };
    }

    private void ApplyNext(PartBody body)
    {
        Write(body.Cells, Rows);
        State = State with { Applied = State.Applied + 1 };
        for (var evicted = 0; evicted < MaxEvicted && State.LogStart < State.Applied - 1 && IsLogFull(); evicted++)
        {
            var bytes = log[State.LogStart].Length;
            log.Remove(State.LogStart);
            State = State with { LogStart = State.LogStart + 1, LogBytes = State.LogBytes - bytes };
        }

        bool IsLogFull() =>
            State.LogBytes > CircleLimits.MaxLogBytes || State.Head.LogEnd - State.LogStart > CircleLimits.MaxKept;
    }

    private void NoteDiffering(Slot slot, IEnumerable<Ballot> ballots)
    {
        foreach (var ballot in ballots)
            Note(ballot.Party, was => was with { LastDiffered = slot.Number });
    }

    private void Note(string name, Func<Conduct, Conduct> change) =>
        State = State with
        {
            Conduct = [.. State.Conduct.Where(other => other.Name != name), change(State.ConductOf(name))],
        };

    private Slot SlotAt(long number) => Decode<Slot>(slots[number]);

    private void Store(Slot slot) => slots[slot.Number] = slot.Encode();

    /// <param name="author">Is not woken, because the answer brings it a view.</param>
    private void Save(string? author = null)
    {
        foreach (var one in State.Conduct.Append(new("")).Where(one => _wakes && one.Name != author))
            Runtime.Ordered.Topics.Add(TopicOf(one, State.SignalFor(one.Name)));
        if (_wakes && author is not null)
            Note(author, static was => was with { OwnSignals = was.OwnSignals + 1 });
        State = State with { Version = State.Version + 1, Signal = State.Signal + (_wakes ? 1 : 0) };
        _stored = State.Encode();
    }

    private Task<byte[]> Reply(long after) => Task.FromResult(ViewOf(after).Encode());
}
