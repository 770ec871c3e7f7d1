using OrleansPbft.Circles;
using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests;

internal enum CircleEpisode
{
    Silence,
    FalseVotes,
    OtherCode,
    LostCopy,
    FalseRows,
    Flood,
    LargeOutcome,
    Renewal,
    Recovery,
    Rollback,
}

// Each episode lasts until its fault has had an effect, so a run that ends has tested it.
internal sealed partial class CircleRun
{
    private Party? _bystander;

    private QueueStatus Queue => QueueStatus.ReadAsync(_cluster, _charter.Circle, Cancelled).GetAwaiter().GetResult()!;

    private Task PlayAsync(CircleEpisode episode) =>
        episode switch
        {
            CircleEpisode.Silence => FallSilentAsync(AnyParty()),
            CircleEpisode.FalseVotes => LieAsync(static (liar, lies) => liar.VotesFalsely = lies),
            CircleEpisode.OtherCode => LieAsync(static (liar, lies) => liar.Bonus = lies ? 1000 : 0),
            CircleEpisode.LostCopy => LoseCopyAsync(AnyParty()),
            CircleEpisode.FalseRows => ServeFalseRowsAsync(AnyParty()),
            CircleEpisode.Flood => FloodAsync(),
            CircleEpisode.LargeOutcome => WriteMuchAsync(AnyParty()),
            CircleEpisode.Renewal => RenewAsync(),
            CircleEpisode.Recovery => RecoverAsync(),
            _ => RollBackAsync(),
        };

    private async Task FallSilentAsync(Party party)
    {
        var before = _unknown.Count;
        party.IsSilent = true;
        if (_charter.Needed < _parties.Count)
            await AwaitWritesAsync(4);
        else
            await UntilAsync(() => _unknown.Skip(before).Any(why => why.Contains($"the host of {party.Name}")));
        await CallAnotherCircleAsync();
        party.IsSilent = false;
    }

    /// <summary>Fewer parties than are needed tell the same lie. They are outvoted, or calls fail.</summary>
    private async Task LieAsync(Action<Party, bool> setLying)
    {
        var liars = Shuffle(_parties)[.._random.Next(1, _charter.Needed)];
        var before = Queue;
        Array.ForEach(liars, liar => setLying(liar, true));
        await UntilAsync(() =>
            Queue.Parties.Single(one => one.Name == liars[0].Name).LastDiffered > before.Settled + before.Waiting
        );
        await CallAnotherCircleAsync();
        Array.ForEach(liars, liar => setLying(liar, false));
        Count(Queue.NotAgreed > before.NotAgreed ? "not agreed" : "outvoted");
    }

    /// <summary>The party has only its keys and the charter, and the others do not help.</summary>
    private async Task LoseCopyAsync(Party party, IPbftClient? link = null)
    {
        var others = _parties.FindAll(other => other != party);
        others.ForEach(static other => other.IsSilent = true);
        party.Copy = Own(CircleCopy.InMemory());
        Restart(party, link);
        await UntilAsync(() => party.Host.Status.State is HostState.Running or HostState.Stopped);
        others.ForEach(static other => other.IsSilent = false);
        Assert.Equal(link is null ? HostState.Running : HostState.Stopped, party.Host.Status.State);
    }

    /// <summary>This takes more than f lying replicas, or an edited import. The host must still not believe the rows.</summary>
    private async Task ServeFalseRowsAsync(Party party)
    {
        await VerifyAsync([]); // so that no part of the log repairs the change
        Func<Cell[], int, Cell[]>[] changes =
        [
            static (cells, at) => [.. cells[..at], .. cells[(at + 1)..]],
            static (cells, at) =>
                [
                    .. cells[..at],
                    cells[at] with
                    {
                        Data = cells[at + 1].Data,
                    },
                    cells[at + 1] with
                    {
                        Data = cells[at].Data,
                    },
                    .. cells[(at + 2)..],
                ],
            static (cells, at) =>
                [.. cells[..at], cells[at] with { Data = cells[at].Data[..^1] }, .. cells[(at + 1)..]],
        ];
        party.IsDeceived = true;
        var link = new ClusterLink(_link, _random);
        foreach (var change in changes)
        {
            link.AlterRead = (read, result) =>
                GrainCall.Decode(read.Span).Call == nameof(ICircle.ReadRows)
                && CircleFormats.Decode<RowPage>(ServiceJson.Decode<byte[]>(result.Span)) is { Cells.Length: > 1 } page
                    ? ServiceJson.Encode(
                        (page with { Cells = change(page.Cells, _random.Next(page.Cells.Length - 1)) }).Encode()
                    )
                    : result;
            await LoseCopyAsync(party, link);
            Assert.Contains("The cluster's copy of the circle", party.Host.Status.Problem);
            Assert.Equal(0, party.Host.Status.Settled);
        }

        (link.AlterRead, party.IsDeceived) = (null, false);
        await UntilAsync(() => party.Host.Status.State == HostState.Running);
    }

    /// <summary>A participant signs garbage until it is refused, and a stranger sends damaged copies of real messages.</summary>
    private async Task FloodAsync()
    {
        var keys = _random.Next(2) == 0 ? _guestKeys : AnyParty().Keys;
        var channel = new CircleChannel(_cluster, _charter.Circle);
        var last = (await channel.ReadViewAsync(Cancelled))!.State.Last;
        var status = AdmissionStatus.Admitted;
        for (var sent = 0; status == AdmissionStatus.Admitted; sent++)
        {
            Assert.InRange(sent, 0, CircleLimits.MaxWaitingPerKey);
            var garbage = new byte[_random.GetItems([0, 1, 16, 300, 5000], 1)[0]];
            _random.NextBytes(garbage);
            var signed = channel.Sign(keys, _charter.Header, new Submission(Guid.NewGuid(), last, garbage));
            status = (await channel.SubmitAsync(signed, Cancelled)).Status;
        }

        Assert.Equal(AdmissionStatus.Busy, status);
        foreach (var message in _link.Sent.TakeLast(20))
        {
            byte[] damaged = [.. message];
            damaged[_random.Next(damaged.Length)] = (byte)_random.Next('A', 'Z');
            await _cluster.For(GrainCall.Service).SubmitAsync([damaged], Cancelled);
        }

        await CallAnotherCircleAsync();
    }

    /// <summary>The outcome has several parts, and a host crashes while they arrive.</summary>
    private async Task WriteMuchAsync(Party party)
    {
        OpenCall call = new(party, _log.Plan(party.Name, static stock => stock.Annotate(120, StockSecrets.Argument)));
        _open.Add(call);
        var channel = new CircleChannel(_cluster, _charter.Circle);
        await UntilAsync(() =>
            !_open.Contains(call)
            || channel.ReadViewAsync(Cancelled).GetAwaiter().GetResult()!.State is var state
                && (state.Agreed?.Parts > 0 || state.Applied < state.Head.LogEnd)
        );
        Restart(AnyParty());
        await UntilAsync(() => !_open.Contains(call));
        _open.Add(new(party, _log.Plan(party.Name, static stock => stock.Close()))); // keeps the run quick
    }

    /// <summary>A newcomer replaces a party, and the drafter replaces its keys, while the calls go on.</summary>
    private async Task RenewAsync()
    {
        var (old, both) = (_charter, Shuffle(_parties));
        var (drafter, leaver, newcomer) = (both[0], both[1], CreateParty($"newcomer-{old.Version}"));
        leaver.IsLeaving = true;
        await VerifyAsync([drafter]); // the leaver's scheduled work would lose its rights
        await AwaitWritesAsync(1);

        var oldKeys = drafter.Keys;
        drafter.Keys = Own(CircleKeys.Create());
        var parties = ParticipantsOf(_parties.Where(party => party != leaver).Append(newcomer));
        var next = old.Renew(oldKeys, parties, Program, old.Needed, newKeys: drafter.Keys);
        _guest.Accept(next);
        foreach (var party in _parties)
        {
            party.Accepted.Add((next, party.Keys));
            party.Host.Accept(next, party == drafter ? party.Keys : null);
        }

        newcomer.Accepted.Add((next, newcomer.Keys));
        Restart(newcomer);
        _parties.Add(newcomer);
        await UntilAsync(() =>
            _parties.TrueForAll(party => party.Host.Channel.View?.State.Charter.Version == next.Version)
        );
        _charter = next;
        await UntilAsync(() => leaver.Host.Status.State == HostState.Stopped);
        _parties.Remove(leaver);
        _parties.ForEach(static party => party.Accepted.RemoveRange(0, party.Accepted.Count - 1));

        var cells = (await new CircleChannel(_cluster, next.Circle).ReadRowsAsync("", Cancelled)).Cells;
        var known = old.Open(leaver.Keys)!.Cipher!;
        Assert.NotEmpty(cells);
        Assert.All(cells, cell => Assert.Throws<InvalidDataException>(() => known.Open(cell)));
        Assert.Null(next.Open(leaver.Keys));
        Assert.Null(next.Open(oldKeys));
    }

    /// <summary>The cluster starts again from all its data, with calls under way, and all hosts lose their copies.</summary>
    private Task RecoverAsync()
    {
        Tester.Import(Tester.Export());
        foreach (var party in _parties)
        {
            party.Copy = Own(CircleCopy.InMemory());
            Restart(party);
        }

        return Task.CompletedTask;
    }

    /// <summary>The cluster starts again from an older backup. No host goes on until its operator consents.</summary>
    private async Task RollBackAsync()
    {
        await VerifyAsync([]);
        var (backup, answers, sent) = (Tester.Export(), _log.Count, _link.Sent.Length);
        await AwaitWritesAsync(3);
        await VerifyAsync(_parties.ToArray());
        Tester.Import(backup);
        _log.Truncate(answers);
        // The client that has carried a lost call can submit it again, and then it rightly runs. Lost votes must not count.
        _link.Forget(sent, static message => GrainCall.Decode(message).Call == nameof(ICircle.Submit));

        _isCalm = true;
        await UntilAsync(() => _parties.TrueForAll(static party => party.Host.Status.State == HostState.RolledBack));
        foreach (var party in Shuffle(_parties))
        {
            Restart(party);
            await UntilAsync(() => party.Host.Status.State != HostState.Starting);
            Assert.Equal(HostState.RolledBack, party.Host.Status.State);
            party.Host.AcceptRollback();
        }

        _isCalm = false;
    }

    /// <summary>Whatever happens in this circle, another one on the same cluster settles a call.</summary>
    private async Task CallAnotherCircleAsync()
    {
        if (_bystander is null)
        {
            _bystander = CreateParty("bystander");
            _bystander.Accepted.Add(
                (Charter.Draft(_bystander.Keys, ParticipantsOf([_bystander]), Program), _bystander.Keys)
            );
            Restart(_bystander, _cluster);
        }

        var call = _bystander.Host.Client.GetGrain<IBladderwortStock>("other").DepositQuillwortSpores(1, "");
        using var limit = new CancellationTokenSource(OrleansPbft.Tests.SafetyNet.Limit);
        while (!call.IsCompleted)
        {
            if (!await _bystander.Host.StepAsync(limit.Token))
                await Task.Delay(1, limit.Token);
        }

        await call;
    }
}
