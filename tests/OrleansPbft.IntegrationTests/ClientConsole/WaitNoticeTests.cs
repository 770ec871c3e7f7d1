using OrleansPbft.Client;
using OrleansPbft.Tests;
using static OrleansPbft.ClientConsole.Tests.StatusDocuments;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>A person who waits for an answer sees why there is none yet.</summary>
public sealed class WaitNoticeTests
{
    [Theory]
    [InlineData(null, null, 0, "the replicas report no problem")]
    [InlineData(null, null, 1, "primary 0 is late; 1 of 4 suspect it")]
    [InlineData("silent", null, 0, "primary 0 is faulty (silent)")]
    [InlineData("silent", null, 2, "primary 0 is faulty (silent); 2 of 4 suspect it")]
    [InlineData(null, "silent", 0, "the replicas report no problem")] // one silent backup delays nothing
    [InlineData("silent", "lie", 2, "2 of 4 replicas are faulty, and only 1 may be")]
    public void The_reason_comes_from_the_status_of_the_replicas(
        string? primary,
        string? backup,
        int suspecting,
        string reason
    )
    {
        var status = Status(
            Replica(0, 5, "aa") with
            {
                Fault = primary,
            },
            Replica(1, 5, "aa") with
            {
                Fault = backup,
            },
            Replica(2, 5, "aa"),
            Replica(3, 5, "aa")
        );

        Assert.Equal(reason, WaitNotice.Explain(status, suspecting));
    }

    [Fact]
    public void During_a_view_change_the_reason_names_the_next_primary() =>
        Assert.Equal(
            "the replicas change to view 1, led by replica 1",
            WaitNotice.Explain(
                Status(Replica(0, 5, "aa") with { Fault = "silent" }, Replica(1, 5, "aa", "ViewChanging")) with
                {
                    View = 1,
                    Primary = 1,
                },
                suspecting: 2
            )
        );

    [Fact]
    public async Task The_notice_appears_after_a_second_and_goes_away_with_the_answer()
    {
        await using var errors = new StringWriter();
        var time = new ManualTime();
        var io = new ConsoleIo(TextReader.Null, TextWriter.Null, errors) { ReportsToTerminal = true, Time = time };
        using var answered = new CancellationTokenSource();

        var showing = WaitNotice.ShowAsync(ClusterTarget.Silo(new Uri("http://127.0.0.1:9")), io, answered.Token);
        Assert.Empty(errors.ToString());
        time.Advance(TimeSpan.FromSeconds(1));
        await Task.Run(
                async () =>
                {
                    while (time.Armed == 0)
                        await Task.Yield(); // until the notice has set its next timer
                },
                TestContext.Current.CancellationToken
            )
            .InTime();
        await answered.CancelAsync();
        await showing.InTime();

        Assert.Equal("\rwaiting: the replicas do not report their status\e[K\r\e[K", errors.ToString());
    }
}
