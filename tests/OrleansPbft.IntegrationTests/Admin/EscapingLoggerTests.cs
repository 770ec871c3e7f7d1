using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.Admin.Tests;

/// <summary>In an application's own host, no provider of logs gets a caller's control characters or line ends from us.</summary>
public sealed class EscapingLoggerTests : IDisposable
{
    private const string Hostile = "a\e[2J\nfail: forged\U000E0041";
    private const string Shown = @"a\u001b[2J\nfail: forged\udb40\udc41";

    private readonly Microsoft.Extensions.Hosting.IHost _host = TestHost.BuildSilo(static silo =>
        silo.UseSingleSiloClustering().AddPbftLocalCluster().Services.AddFakeLogging()
    );

    private FakeLogRecord Logged => _host.Services.GetFakeLogCollector().LatestRecord;

    public void Dispose() => _host.Dispose();

    [Fact]
    public void The_message_its_values_and_inner_exceptions_are_escaped()
    {
        var failure = new InvalidOperationException("Declined.", new FormatException(Hostile));

        _host.Services.GetRequiredService<FailureLog>().Report($"Account/{Hostile}.Pay", failure);

        Assert.Contains(Shown, Logged.Message, StringComparison.Ordinal);
        Assert.Contains($"Account/{Shown}.Pay", Logged.StructuredState!.Select(static value => value.Value));
        Assert.Equal(
            [" ---> System.InvalidOperationException: Declined.", $" ---> System.FormatException: {Shown}"],
            Logged.Exception!.ToString().Split(Environment.NewLine)
        );
    }

    [Fact]
    public void A_harmless_exception_keeps_its_type()
    {
        var failure = Assert.Throws<FormatException>(static () => Guid.Parse("none"));

        _host.Services.GetRequiredService<FailureLog>().Report("Account/ada.Pay", failure);

        Assert.Same(failure, Logged.Exception);
    }

    [Fact]
    public void The_entries_of_the_application_stay_as_they_are()
    {
        _host
            .Services.GetRequiredService<ILogger<Uri>>()
            .Log(LogLevel.Error, 1, Hostile, null, static (text, _) => text);

        Assert.Equal((Hostile, "System.Uri"), (Logged.Message, Logged.Category));
    }
}
