namespace OrleansPbft.Core.Tests;

/// <summary>Requests that name a session before it is open. No correct client sends them, but a faulty one can guess the number. They are
/// refused, and must not affect other requests.</summary>
public sealed class EarlyRequestsTests
{
    private const int Others = 10;
    private const int NextSession = Others + 1;

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(1);

    private readonly ClusterUnderTest _cluster = new(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256, SessionsMax = 64 }) { Latency = Step };
    private readonly HonestClients _others;

    /// <summary>A cluster that is busy with others.</summary>
    public EarlyRequestsTests()
    {
        for (var client = 2; client <= 1 + Others; client++) _cluster.Submit(Make.Open(client), to: 0);
        Assert.True(_cluster.Pass(TimeSpan.FromSeconds(1), () => _cluster[1].State.Sessions == Others, Step));
        _others = new(_cluster, first: 2, Others);
        _cluster.Forget();
        _others.Ask();
        _cluster.Pass(TimeSpan.FromSeconds(0.5), _others.AskAgain, Step);
    }

    /// <summary>VC-10, C-3: a request far beyond the window is refused. One within the window is good once the session is open. It waits at the
    /// backups, so it must not be dropped.</summary>
    [Fact]
    public void A_client_that_uses_its_session_too_early_does_not_get_the_primary_suspected()
    {
        foreach (var request in new[] { Make.Request(1000, NextSession), Make.Request(1, NextSession), Make.Open() }) SubmitToEach(request);

        AssertNobodyIsSuspected();
    }

    /// <summary>VC-10, C-2: the named session becomes another client's. No request of that client may be dropped.</summary>
    [Fact]
    public void Requests_are_not_dropped_because_another_client_named_their_session_early()
    {
        const int Victim = 2 + Others;
        for (var session = 1000; session < 1050; session++) _cluster.Submit(Make.Request(1, session), to: 0); // refused one by one, until the session is open
        _cluster.Submit(Make.Request(1, NextSession), to: 0);
        SubmitToEach(Make.Open(Victim));
        _cluster.Pass(TimeSpan.FromSeconds(0.5), () => IsProposed(Make.Id(1, NextSession)) | _others.AskAgain(), Step); // or never
        Assert.Equal(NextSession, _cluster[0].State.Sessions);

        SubmitToEach(Make.Request(1, NextSession, Victim));

        AssertNobodyIsSuspected();
    }

    /// <summary>VC-10: the client's turns go to requests for sessions that others opened meanwhile, and that have ended since.</summary>
    [Fact]
    public void A_client_that_wastes_turns_on_early_requests_does_not_get_the_primary_suspected()
    {
        const int Accomplice = 2 + Others;
        const int Sessions = 400;
        SubmitToEach(Make.Open());
        Assert.True(_cluster.Pass(TimeSpan.FromSeconds(1), () => _others.AskAgain() || _cluster[1].State.Sessions == NextSession, Step));
        SubmitToEach(Make.Request(1, session: NextSession)); // an unused session would end
        for (var i = 0; i < Sessions + 50; i++) _cluster.Submit(Make.Request(1, session: 100_000 + i), to: 0);
        for (var i = 1; i <= Sessions; i++) _cluster.Submit(Make.Request(1, session: NextSession + i), to: 0);
        for (var i = 1; i <= Sessions; i++) _cluster.Submit(Make.Open(Accomplice, nonce: i), to: 0);
        Assert.True(_cluster.Pass(TimeSpan.FromSeconds(5), () => _others.AskAgain() || !_cluster[0].State.IsYetToOpen(Make.Id(1, NextSession + Sessions)), Step));
        _cluster.Pass(TimeSpan.FromSeconds(0.3), _others.AskAgain, Step); // until the requests for sessions that nobody opens had their turns

        for (var to = 1; to < 4; to++) _cluster.Submit(Make.Request(2, session: NextSession), to);

        AssertNobodyIsSuspected();
    }

    private void AssertNobodyIsSuspected() =>
        Assert.False(_cluster.Pass(TimeSpan.FromSeconds(2), () => _others.AskAgain() || _cluster[1].Replica.View != View.Initial, Step), _cluster.ToString());

    private bool IsProposed(RequestId id) => _cluster.BroadcastBy<PrePrepare>(0).Any(proposal => proposal.Batch.Requests.Any(request => request.Id == id));

    private void SubmitToEach(Request request)
    {
        for (var to = 0; to < 4; to++) _cluster.Submit(request, to);
    }
}
