namespace OrleansPbft.Core.Tests;

/// <summary>Whether a pipeline is busy.</summary>
public sealed class PipelineLoadTests
{
    private readonly PipelineLoad _load = new(TimeSpan.FromMilliseconds(100));
    private Instant _now = Make.Noon;

    public PipelineLoadTests() => _load.Advance(_now);

    /// <summary>The pipeline is busy if something was in flight for at least a quarter of the period.</summary>
    [Theory]
    [InlineData(25, 75, true)]
    [InlineData(24, 76, false)]
    [InlineData(100, 0, true)]
    [InlineData(0, 100, false)]
    public void A_pipeline_is_busy_if_something_was_in_flight_for_a_quarter_of_the_period(
        int inFlight,
        int idle,
        bool isBusy
    )
    {
        Pass(inFlight, isIdle: false);
        Assert.False(_load.IsBusy && idle > 0); // the period is not over
        Pass(idle, isIdle: true);

        Assert.Equal(isBusy, _load.IsBusy);
    }

    /// <summary>Each period is measured separately, and includes the time between calls.</summary>
    [Fact]
    public void A_pipeline_is_no_longer_busy_after_an_idle_period()
    {
        Pass(200, isIdle: false);
        Assert.True(_load.IsBusy);

        Pass(99, isIdle: true);
        Assert.True(_load.IsBusy);
        Pass(1000, isIdle: true);
        Assert.False(_load.IsBusy);
    }

    private void Pass(int milliseconds, bool isIdle)
    {
        _load.SetIdle(isIdle);
        _now = _now.Plus(TimeSpan.FromMilliseconds(milliseconds));
        _load.Advance(_now);
    }
}
