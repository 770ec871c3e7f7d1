using System.Collections.Immutable;
using System.Reflection;

namespace OrleansPbft.Circles;

/// <summary>The charter that a party wants next, or the current one if it wants none, with the keys that say so.</summary>
internal sealed record Wish(CharterHeader Current, CharterHeader Next, ImmutableList<CircleKeys> Keys);

/// <summary>Sends a host's votes, parts and approvals.</summary>
/// <remarks>It remembers nothing that it has sent. Each round sends what the newest view lacks, so a lost message needs no other care.</remarks>
internal sealed class Confirmer(CircleChannel channel, TimeProvider time)
{
    private const int SmallBytes = 8 << 10;

    /// <summary>How long a submitter leaves the upload of a large part to the other parties.</summary>
    private static readonly TimeSpan UploadStagger = TimeSpan.FromSeconds(1);

    /// <summary>A distant cluster pipelines the votes, so a longer wait for the others would only cost time.</summary>
    private static readonly TimeSpan MaxVoteDelay = TimeSpan.FromMilliseconds(50);

    private static readonly string Build = typeof(Confirmer)
        .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
        .InformationalVersion.Split('+')[0];

    private volatile ImmutableList<TriedEntry> _tried = [];
    private volatile Wish? _wish;

    public WorkerLoop Sending { get; } = new();

    /// <summary>The outcomes that have not settled, in order.</summary>
    public ImmutableList<TriedEntry> Tried
    {
        get => _tried;
        set
        {
            _tried = value;
            Sending.Wake();
        }
    }

    /// <summary>Null while the host has not decided.</summary>
    public Wish? Wish
    {
        get => _wish;
        set
        {
            _wish = value;
            Sending.Wake();
        }
    }

    /// <summary>Returns false if there was nothing to send. One caller at a time.</summary>
    /// <param name="alter">Lets a test lie.</param>
    public async Task<bool> SendAsync(Func<Vote, Vote>? alter, bool mayWait, CancellationToken cancellationToken)
    {
        // The submitter of a lone entry votes last, when the cluster wakes it, so that the answer has the entry's fate.
        // Of two votes at once, the primary would hold the second back, to wait for the next request of the first voter.
        if (mayWait && channel.News is var news && IsAheadOfOtherVotes(channel.View))
            await news.WaitAsync(MaxVoteDelay, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (channel.View is not { } view)
            return false;
        // They are sent together, so that the replicas order them in one batch or in successive ones.
        Task[] sent = [.. Approve(view.State, cancellationToken), .. Confirm(view, alter, cancellationToken)];
        await Task.WhenAll(sent);
        return sent is not [];
    }

    private bool IsAheadOfOtherVotes(QueueView? view) =>
        Tried is [{ MayTravelWithVote: true, Slot: var slot, Voter.Name: var name } only]
        && (slot.Entry.Submitter, slot.Number) == (name, view?.State.Last)
        && only.Outcome[0].Body.Length <= SmallBytes
        && view!.Find(slot.Number) is { State: SlotState.Waiting, Ballots: [] }
        && view.State.Voters is { Needed: > 1 } voters
        && voters.Needed == voters.Parties.Count();

    private IEnumerable<Task> Confirm(QueueView view, Func<Vote, Vote>? alter, CancellationToken cancellationToken)
    {
        var (state, head) = (view.State, view.Head);
        if (state.Applied < head.LogEnd && Wish is not null)
        {
            yield return channel.ApplyAsync(cancellationToken);
            yield break;
        }

        // True while the messages so far will settle each entry before the next, if they arrive in order.
        var isSettling = true;
        foreach (var tried in Tried.SkipWhile(tried => tried.Slot.Number <= view.Head.Number))
        {
            if (view.Find(head.Number + 1) is not { } slot || head.BasisOf(slot) != tried.Basis)
                yield break;
            var (outcome, isOldest) = (tried.Outcome, slot.Number == view.Head.Number + 1);
            Vote vote = new(slot.Number, tried.Basis, outcome.Digest, Build);
            vote = alter?.Invoke(vote) ?? vote;
            var hasVoted = slot.Ballots.Contains(new(tried.Voter.Name, vote.Basis, vote.Outcome));
            var votes = slot.Ballots.Count(one => one.Basis == tried.Basis && one.Outcome == outcome.Digest);
            var isAgreed = isOldest && state.Agreed?.Outcome == outcome.Digest;
            var isOwn = slot.Entry.Submitter == tried.Voter.Name && state.Voters.Needed > 1;
            var isSmall = tried.MayTravelWithVote && outcome[0].Body.Length <= SmallBytes;
            isSettling &= tried.MayTravelWithVote && votes + (hasVoted ? 0 : 1) >= state.Voters.Needed;
            if (!hasVoted)
            {
                // The cluster takes a part only from a vote that decides, so a large one does not travel on the off chance.
                yield return channel.ConfirmAsync(
                    channel.Sign(tried.Voter.Keys, tried.Voter.Charter.Header, vote),
                    isSettling || isSmall ? outcome[0] : null,
                    cancellationToken
                );
            }
            else if (isOwn && tried.MayTravelWithVote && !isSmall && !(isAgreed && IsOverdue(state.Agreed!)))
                isSettling = false; // another party uploads it
            else if (isAgreed || (isSettling && !isOldest))
                yield return channel.UploadAsync(outcome[isAgreed ? state.Agreed!.Parts : 0], cancellationToken);
            head = tried.After.Head;
        }

        bool IsOverdue(Agreed agreed) => Instant.Of(time.GetUtcNow()).Since(new(agreed.Time)) >= UploadStagger;
    }

    private IEnumerable<Task> Approve(QueueState state, CancellationToken cancellationToken)
    {
        if (Wish is not var (current, next, keys) || current.Digest != state.Charter.Digest)
            return [];
        // If the last approval had to wait for an upload, repeating any one begins the renewal.
        var repeats = state.Approved?.Digest == next.Digest && state.MayRenew(Instant.Of(time.GetUtcNow()));
        return from one in keys
            let key = one.Signing.PublicKey
            where current.IsParty(key) || (next.IsParty(key) && state.CountApprovals(next.Digest) > 0)
            where repeats || (state.ApprovalOf(key) ?? current.Digest) != next.Digest
            select channel.ApproveAsync(channel.Sign(one, current, next), cancellationToken);
    }
}
