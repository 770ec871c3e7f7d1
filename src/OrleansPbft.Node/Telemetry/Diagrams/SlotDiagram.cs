namespace OrleansPbft.Node;

/// <summary>
/// Draws one slot on its way through the three phases, as figure 1 of the PBFT paper does. The input is each replica's
/// <see cref="SlotTimeline"/>.
/// </summary>
internal sealed class SlotDiagram
{
    private readonly DiagramScope _scope;
    private readonly SlotTimeline?[] _slots;
    private readonly ViewTimeline?[] _views;
    private readonly RequestArrival[] _requests;
    private readonly SlotTimeline[] _known;
    private readonly View _view;
    private readonly int _primary;
    private readonly ulong _agreed;

    private SlotDiagram(
        DiagramScope scope,
        SlotTimeline?[] slots,
        Func<int, RequestId, RequestArrival> findRequest,
        Func<long, ViewTimeline?[]> viewsOf
    )
    {
        // The client has its answer with f + 1 replies. A batch without requests has no replies.
        _scope = scope.EndWith(
            scope.Cluster.WeakQuorum,
            slots.Select(static slot =>
                slot is { ReplyFate: ReplyFate.Sent } ? Math.Max(slot.ExecutedAt, slot.RepliedAt) : 0
            )
        );
        _slots = slots;
        _known = [.. slots.OfType<SlotTimeline>().Where(slot => slot.BeganAt <= _scope.LateAfter)];
        _view = FindView();
        _primary = scope.Cluster.PrimaryOf(_view).Index;
        _agreed = FindDigest();
        Batch = _known.FirstOrDefault(slot => slot.Requests is not null && slot.Digest == _agreed);
        _requests = new RequestArrival[slots.Length];
        for (var i = 0; Batch is { Requests: > 0 } && i < slots.Length; i++)
        {
            var isKept = slots[i] is { ExecutedAt: not 0 } slot && slot.First.Id == Batch.First.Id;

            // A forwarded copy of the request can arrive after the slot has copied the request's record. So the current record
            // is preferred, unless that has been overwritten since.
            var current = scope.IsHosted(i) ? findRequest(i, Batch.First.Id) : default;
            _requests[i] =
                isKept && (current.Id != Batch.First.Id || current.ArrivedAt != slots[i]!.First.ArrivedAt)
                    ? slots[i]!.First
                    : current;
        }

        var isProposed = _known.Any(slot =>
            IsOfView(slot.Proposals.Own.At, slot.Proposals.Own.View) || ProposalTo(slot).At != 0
        );
        _views = _view.Number == 0 || isProposed ? [] : viewsOf(_view.Number);
    }

    /// <summary>The timeline of a replica that knows the batch; null if none does.</summary>
    private SlotTimeline? Batch { get; }

    /// <summary>Draws one sequence number from the timelines of all replicas.</summary>
    /// <param name="slots">
    /// Indexed by replica. An entry is null if that replica is in another process, or has no record of the slot.
    /// </param>
    /// <param name="findRequest">Finds how a request reached a replica.</param>
    /// <param name="viewsOf">Finds what each replica knows about the change to a view.</param>
    public static Diagram Draw(
        DiagramScope scope,
        long sequence,
        SlotTimeline?[] slots,
        Func<int, RequestId, RequestArrival> findRequest,
        Func<long, ViewTimeline?[]> viewsOf
    ) => new SlotDiagram(scope, slots, findRequest, viewsOf).Draw(sequence);

    private Diagram Draw(long sequence)
    {
        var client = Batch is { Requests: > 0 } ? Batch.First.Id.Client.ToString()[..8] : null;
        var operation = Batch is { Requests: > 0 } ? NameOf(Batch.Operation) : null;
        var title = $"n {sequence} in view {_view.Number}: {DescribeBatch(client, operation)}{Failure}";
        var finished = _known.Count(static slot => slot.ExecutedAt != 0);
        var head = _scope.BeginTrace(TraceDocument.RequestKind, $"n{sequence}", title, finished);
        var diagram = new Diagram(
            _scope,
            head with
            {
                View = _view.Number,
                Sequence = sequence,
                Primary = _primary,
                Digest = DigestStart.Show(_agreed),
                Requests = Batch?.Requests,
                Client = client,
                Operation = operation,
                TraceId = _known
                    .Select(static slot => slot.TraceId?.ToString())
                    .FirstOrDefault(static id => id is not null),
            }
        );
        AddRequests(diagram.Arrows);
        AddEarlierEquivocations(diagram.Arrows);
        for (var to = 0; to < _slots.Length; to++)
        {
            if (to == _primary)
                continue;
            if (Batch?.Trial is { OrderedDraft: not 0 } ordered)
                AddEndorsement(diagram.Arrows, to, ordered);
            if (_views.Length == 0)
                AddProposal(diagram.Arrows, to);
            else
                ViewChangeDiagram.AddNewView(
                    diagram.Arrows,
                    _primary,
                    to,
                    _views,
                    $"carries n {sequence} over from the view before"
                );
        }

        // The primary sends no PREPARE: its PRE-PREPARE is its vote.
        AddVotes(
            diagram.Arrows,
            "prepare",
            static slot => slot.Prepares,
            FirstOf(static slot => slot.PrePreparedAt),
            except: _primary
        );
        AddVotes(diagram.Arrows, "commit", static slot => slot.Commits, FirstOf(static slot => slot.PreparedAt));
        AddReplies(diagram.Arrows);
        for (var i = 0; i < _slots.Length; i++)
        {
            if (_slots[i] is { } slot)
                AddPhases(diagram, i, slot);
        }

        return diagram;
    }

    /// <summary>
    /// Finds the last view in which a replica of this process accepted or committed the slot. If no replica did,
    /// returns the view in which the slot was proposed.
    /// </summary>
    private View FindView()
    {
        var views = _known
            .Where(slot => _scope.InTime(slot.PrePreparedAt) != 0 || _scope.InTime(slot.CommittedAt) != 0)
            .Select(static slot => slot.View)
            .ToArray();
        if (views.Length > 0)
            return new(views.Max());
        return new(_known.Select(static slot => Math.Max(slot.View, slot.Proposals.Own.View)).DefaultIfEmpty().Max());
    }

    /// <summary>
    /// Finds the committed digest. Falls back to the digest that most replicas accepted, and then to the digest that
    /// most replicas received.
    /// </summary>
    private ulong FindDigest()
    {
        var committed = DiagramScope.MostCommon(
            _known.Where(static slot => slot.CommittedAt != 0).Select(static slot => slot.Digest)
        );
        if (committed != 0)
            return committed;
        var accepted = DiagramScope.MostCommon(
            _known
                .Where(slot => slot.PrePreparedAt != 0 && slot.View == _view.Number)
                .Select(static slot => slot.Digest)
        );
        return accepted != 0
            ? accepted
            : DiagramScope.MostCommon(
                _known
                    .Select(ProposalTo)
                    .Where(static proposal => proposal.At != 0)
                    .Select(static proposal => proposal.Content)
            );
    }

    private string DescribeBatch(string? client, string? operation) =>
        Batch?.Requests switch
        {
            null => "an unknown batch",
            0 => "an empty batch, to fill a gap",
            1 => $"1 request of {client}: {operation}",
            _ => $"{Batch.Requests} requests, the first of {client}: {operation}",
        };

    /// <summary>Names an operation as its span does. A signed call's first bytes do not name its method.</summary>
    private string NameOf(ReadOnlySpan<byte> operation) =>
        CallSpans.NameOf(operation, _scope.Services) switch
        {
            GrainCall.Service when SignedCall.IsToken(_scope.Services.Count == 1 ? operation : operation[1..]) =>
                "signed call",
            var name => name,
        };

    private string Failure => Batch is { Trial.HasFailure: true } ? "; a call failed without effect" : "";

    private bool IsOfView(long at, long view) => at != 0 && view == _view.Number;

    /// <summary>The proposal as a replica received it; default if it did not.</summary>
    private ReceivedMessage ProposalTo(SlotTimeline slot)
    {
        var proposal = slot.Proposals.Peers[_primary];
        return IsOfView(proposal.At, proposal.View) ? proposal : default;
    }

    private long FirstOf(Func<SlotTimeline, long> timeOf) =>
        _known
            .Where(slot => slot.View == _view.Number)
            .Aggregate(0L, (first, slot) => DiagramScope.Earlier(first, timeOf(slot)));

    /// <summary>True if a replica finished the slot in an earlier view. It recorded nothing after that.</summary>
    private bool IsDoneBefore(int replica) => _slots[replica]?.IsOverBefore(_view.Number) == true;

    private void AddRequests(ArrowBuilder arrows)
    {
        for (var i = 0; i < _requests.Length; i++)
        {
            var request = _requests[i];
            if (request.FromClientAt != 0)
                arrows.Add("request", TraceMessageDocument.Client, i, 0, request.FromClientAt);
            if (request.RelayedAt != 0)
            {
                var at = _requests[request.RelayedTo];
                if (at.ForwardedBy.Contains(new(i)))
                    arrows.Add(
                        "forward",
                        i,
                        request.RelayedTo,
                        request.RelayedAt,
                        Math.Max(request.RelayedAt, at.ForwardedAt)
                    );
                else
                    arrows.AddAwaited("forward", i, request.RelayedTo, request.RelayedAt);
            }

            foreach (var sender in request.ForwardedBy)
            {
                if (!_scope.IsHosted(sender.Index))
                    arrows.Add("forward", sender.Index, i, 0, request.ForwardedAt, TraceMessageDocument.Unseen);
            }
        }
    }

    /// <summary>
    /// Adds the draft to a backup, and the backup's endorsement. A backup need not send an endorsement: the primary
    /// needs only f + 1, and a backup that can already execute the batch does not try it any more.
    /// </summary>
    private void AddEndorsement(ArrowBuilder arrows, int backup, TrialTimeline ordered)
    {
        var (atPrimary, atBackup) = (_slots[_primary]?.Trial, _slots[backup]?.Trial);
        arrows.AddBetween(
            "draft",
            _primary,
            backup,
            atPrimary?.Drafts,
            atBackup?.Drafts,
            _view.Number,
            findLie: draft => draft.Content == ordered.OrderedDraft ? null : "another draft was ordered",
            lieMark: TraceMessageDocument.Differing,
            mayBeUnicast: true
        );
        arrows.AddBetween(
            "endorsement",
            backup,
            _primary,
            atBackup?.Endorsements,
            atPrimary?.Endorsements,
            _view.Number,
            findLie: endorsement => ordered.IsAccepted(endorsement.Content) ? null : "an outcome was not accepted",
            lieMark: TraceMessageDocument.Differing
        );
    }

    /// <summary>
    /// Adds the proposals of an earlier view's primary, if those contradict each other. They are why the view changed.
    /// </summary>
    private void AddEarlierEquivocations(ArrowBuilder arrows)
    {
        for (var from = 0; from < _slots.Length; from++)
        {
            var received = _slots.Select(slot => slot?.Proposals.Peers[from] ?? default).ToArray();
            var view = received.Max(static proposal => proposal.View);
            var proposals = Array.FindAll(received, proposal => proposal.At != 0 && proposal.View == view);
            if (from == _primary || !proposals.Any(one => one.Contradicts || one.Content != proposals[0].Content))
                continue;
            var own = _slots[from]?.Proposals.Own;
            for (var to = 0; to < received.Length; to++)
            {
                if (to != from && received[to] is { At: not 0 } proposal && proposal.View == view)
                    arrows.Add(
                        "pre-prepare",
                        from,
                        to,
                        own?.View == view ? own.Value.At : 0,
                        proposal.At,
                        TraceMessageDocument.Lying,
                        $"proposed {DigestStart.Show(proposal.Content)} in view {view}, and also another batch"
                    );
            }
        }
    }

    private void AddProposal(ArrowBuilder arrows, int to)
    {
        var proposal = _slots[to] is { } slot ? ProposalTo(slot) : default;
        if (proposal.At == 0 && IsDoneBefore(to))
            return;
        var from = proposal.From;
        if (_scope.InTime(proposal.At) == 0 || from == _primary || (uint)from >= (uint)_slots.Length)
        {
            arrows.AddBetween(
                "pre-prepare",
                _primary,
                to,
                _slots[_primary]?.Proposals,
                _slots[to]?.Proposals,
                _view.Number,
                findLie: FindLie
            );
            return;
        }

        // The replica received a copy from another backup.
        arrows.AddAwaited(
            "pre-prepare",
            _primary,
            to,
            _slots[_primary]?.Proposals.Own is { } own && own.View == _view.Number ? own.At : 0
        );
        var lie = FindLie(proposal);
        var mark = lie is not null ? TraceMessageDocument.Lying : TraceMessageDocument.Resent;
        arrows.Add(
            "pre-prepare",
            from,
            to,
            _slots[from]?.Proposals.Peers[to].ResentAt ?? 0,
            proposal.At,
            mark,
            lie ?? "forwarded, because the primary's own had not arrived"
        );

        string? FindLie(ReceivedMessage arrival) =>
            arrival.Contradicts ? "made two proposals for one sequence number"
            : arrival.Content != _agreed ? "a different proposal than the others got"
            : null;
    }

    private void AddVotes(
        ArrowBuilder arrows,
        string kind,
        Func<SlotTimeline, MessageExchange> votesOf,
        long dueAt,
        int except = -1
    )
    {
        for (var from = 0; from < _slots.Length; from++)
        {
            if (from == except)
                continue;
            var own = _slots[from] is { } sender ? votesOf(sender) : null;
            for (var to = 0; to < _slots.Length; to++)
            {
                if (to == from || IsDoneBefore(to))
                    continue;
                var other = _slots[to] is { } receiver ? votesOf(receiver) : null;
                arrows.AddBetween(kind, from, to, own, other, _view.Number, IsDoneBefore(from) ? 0 : dueAt, FindLie);
            }
        }

        string? FindLie(ReceivedMessage arrival) =>
            arrival.Contradicts ? "voted for two digests"
            : _agreed != 0 && arrival.Content != _agreed ? "voted for a different digest"
            : null;
    }

    /// <summary>
    /// Adds the arrows of the replies. Once any replica has replied, a reply is expected from every replica of this
    /// process. Correct replies are equal, so a reply that differs from the majority is marked as a lie.
    /// </summary>
    private void AddReplies(ArrowBuilder arrows)
    {
        if (_known.All(static slot => slot.RepliedAt == 0))
            return;
        var result = DiagramScope.MostCommon(
            _known
                .Where(static slot => slot is { RepliedAt: not 0, ReplyFate: ReplyFate.Sent })
                .Select(static slot => slot.ReplyHash)
        );
        var dueAt = _known.Aggregate(0L, static (first, slot) => DiagramScope.Earlier(first, slot.RepliedAt));
        for (var i = 0; i < _slots.Length; i++)
        {
            if (_slots[i] is { } slot && _scope.InTime(slot.RepliedAt) != 0)
            {
                var (mark, note) = MarkOf(slot, result);
                arrows.Add("reply", i, TraceMessageDocument.Client, slot.RepliedAt, 0, mark, note);
            }
            else
            {
                arrows.AddAwaited("reply", i, TraceMessageDocument.Client, _slots[i]?.RepliedAt ?? 0, dueAt);
            }
        }
    }

    private static (string? Mark, string? Note) MarkOf(SlotTimeline slot, int result) =>
        slot.ReplyFate switch
        {
            ReplyFate.Withheld => (TraceMessageDocument.Missing, "withheld by an injected fault"),
            ReplyFate.Altered => (TraceMessageDocument.Lying, "falsified by an injected fault"),
            _ when slot.ReplyHash != result => (TraceMessageDocument.Lying, "a different result than the others"),
            _ => (null, null),
        };

    private void AddPhases(Diagram diagram, int replica, SlotTimeline slot)
    {
        var proposal = slot.Proposals.Peers[_scope.Cluster.PrimaryOf(new(slot.View)).Index];
        var began = proposal.At != 0 && proposal.View == slot.View ? proposal.At : slot.PrePreparedAt;
        var trial = slot.Trial;
        if (trial.IsOfOrderedDraft)
            diagram.AddPhase(replica, SpanNames.Endorse, trial.BeganAt, trial.EndedAt);

        // At the primary, the pre-prepare phase includes the wait for the proposal: since the end of its trial, or
        // since the request's arrival if there was no trial.
        if (replica == _primary)
            began = DiagramScope.Earlier(began, trial.IsOfOrderedDraft ? trial.EndedAt : _requests[replica].ArrivedAt);
        diagram.AddPhase(replica, "pre-prepare", began, slot.PrePreparedAt);
        var isCommittedUnprepared = slot is { PreparedAt: 0, CommittedAt: not 0 }; // by the votes of others
        if (!isCommittedUnprepared)
            diagram.AddPhase(replica, "prepare", slot.PrePreparedAt, slot.PreparedAt);
        var commitBegan = isCommittedUnprepared ? slot.PrePreparedAt : slot.PreparedAt;
        diagram.AddPhase(replica, "commit", commitBegan, slot.CommittedAt);
        diagram.AddPhase(replica, "execute", slot.CommittedAt, slot.ExecutedAt);
        if (slot is { ExecutedAt: not 0, RepliedAt: not 0 })
            diagram.AddPhase(replica, "reply", slot.ExecutedAt, slot.RepliedAt);
    }
}
