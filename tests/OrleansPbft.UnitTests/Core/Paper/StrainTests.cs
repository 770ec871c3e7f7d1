using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.ViewChangeTests;

namespace OrleansPbft.Core.Tests;

/// <summary>How long a replica waits for primaries that work, but more slowly than clients ask (VC-10). Without this patience, an overloaded cluster would depose one honest
/// primary after another.</summary>
public sealed class StrainTests
{
    private const int StepMilliseconds = 250;

    private readonly ReplicaUnderTest _backup = new ReplicaUnderTest(self: 3, configure: static o => o with
    {
        LogWindow = 1024,
        SessionsMax = 1024,
        ViewChangeTimeoutMax = TimeSpan.FromSeconds(10),
    }).WithSession();

    private long _next = 2;

    /// <summary>Each primary that is too slow gives the next one twice the time, up to a limit.</summary>
    [Fact]
    public void After_a_slow_primary_the_next_one_gets_twice_the_time()
    {
        _backup.Step(Make.Request(1));
        List<int> waits = [];
        foreach (var view in new long[] { 0, 1, 2, 4, 5 })
        {
            if (view > 0) Enter(view);
            waits.Add(MillisecondsUntilSuspected());
        }

        Assert.Equal([1000, 2000, 4000, 8000, 10_250], waits);
    }

    /// <summary>A primary that does nothing does not show overload, so the next one gets no more time than usual.</summary>
    [Fact]
    public void After_an_idle_primary_the_next_one_gets_no_extra_time()
    {
        _backup.Step(Make.Request(1));
        _backup.Tick(_backup.Options.RequestTimeout);
        Assert.NotEmpty(_backup.Broadcast<Suspect>());

        Enter(1);

        Assert.Equal(1000, MillisecondsUntilSuspected());
    }

    /// <summary>Where little else is asked, a busy primary may have ordered its last batch long before it is blamed. One client could otherwise have each primary replaced as
    /// quickly as the first.</summary>
    [Fact]
    public void A_primary_that_ordered_anything_while_the_request_waited_counts_as_slow()
    {
        _backup.Step(Make.Request(1));
        MillisecondsUntilSuspected();
        Enter(1);
        var early = TimeSpan.FromMilliseconds(100);
        _backup.Tick(early);
        Order(Make.Open((int)_next));
        _backup.Tick(_backup.Options.RequestTimeout - early);
        Assert.NotEmpty(_backup.Broadcast<Suspect>());

        Enter(2);

        Assert.Equal(4000, MillisecondsUntilSuspected());
    }

    /// <summary>Each time a view works for as long as the longest patience, one doubling is taken back, until none is left. The final measurement counts too.</summary>
    [Theory]
    [InlineData(5_500, 4000)]
    [InlineData(10_000, 2000)]
    [InlineData(17_500, 2000)]
    [InlineData(20_000, 1000)]
    [InlineData(40_000, 1000)]
    public void Patience_with_slow_primaries_shrinks_again_while_a_view_works(int calm, int expected)
    {
        _backup.Step(Make.Request(1));
        MillisecondsUntilSuspected();
        Enter(1);
        MillisecondsUntilSuspected();
        Enter(2);
        Order(Make.Request(1));
        for (var passed = 0; passed < calm; passed += StepMilliseconds)
        {
            _backup.Tick(TimeSpan.FromMilliseconds(StepMilliseconds));
            Order(Make.Open((int)_next));
        }

        Assert.Equal(0, _backup.Replica.Pending);
        _backup.Step(Make.Request(2));

        Assert.Equal(expected, MillisecondsUntilSuspected());
    }

    /// <summary>The primary orders everything except the waiting request, until this replica suspects it.</summary>
    private int MillisecondsUntilSuspected()
    {
        for (var waited = 0; waited < 60_000; waited += StepMilliseconds)
        {
            _backup.Now = _backup.Now.Plus(TimeSpan.FromMilliseconds(1));
            Order(Make.Open((int)_next));
            var isSuspected = _backup.Broadcast<Suspect>().Any();
            _backup.Tick(TimeSpan.FromMilliseconds(StepMilliseconds - 1));
            if (isSuspected || _backup.Broadcast<Suspect>().Any()) return waited + StepMilliseconds;
        }

        return int.MaxValue;
    }

    private void Order(Request request)
    {
        var view = _backup.Replica.View;
        var primary = _backup.Options.Cluster.PrimaryOf(view);
        _backup.Execute(Make.PrePrepare(_next++, Make.Batch(_backup.Now, request), primary.Index, view.Number));
    }

    private void Enter(long view)
    {
        var set = Enumerable.Range(0, 3).Select(i => Of(i, view: view)).ToArray();
        _backup.StepAll(set);
        _backup.Step(NewView(_backup, view, set));
        Assert.Equal((new View(view), true), (_backup.Replica.View, _backup.Replica.IsActive));
    }
}
