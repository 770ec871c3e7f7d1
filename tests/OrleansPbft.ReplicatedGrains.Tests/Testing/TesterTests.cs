using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// The tester finds nondeterminism that would break a cluster. The grain here is marked as trusted, so the build has
/// not rejected it.
/// </summary>
public sealed class TesterTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_second_process_reveals_results_that_depend_on_the_machine()
    {
        var grains = new ReplicatedGrainTester(
            new ServiceCollection().AddSingleton(new Fees(1)).BuildServiceProvider(),
            typeof(MachineDependentGrain)
        );
        using var process = grains.UseSecondProcess(static services => services.AddSingleton(new Fees(1)));
        var grain = grains.GetGrain<IMachineDependentGrain>("a");

        Assert.Equal("1", await grain.Use("fees"));
        foreach (var what in new[] { "zone", "culture", "hash", "static" })
            await Assert.ThrowsAsync<ReplicasDisagreeException>(() => grain.Use(what));
        // The weaver has rewritten these calls to give the same result in every process.
        Assert.Equal("True", await grain.Use("log level"));
        Assert.Equal(nameof(IMachineDependentGrain), await grain.Use("type"));
        await Assert.ThrowsAsync<PbftOperationException>(() => grain.Use("type as text"));
        Assert.Equal("[42] no money", (await Assert.ThrowsAsync<CodedException>(() => grain.Use("code"))).Message);
        Assert.Contains("'GrainReference'", await grain.Use("failed cast"));
    }

    [Fact]
    public async Task The_tester_has_the_limits_of_a_cluster()
    {
        var grain = new ReplicatedGrainTester(
            new ServiceCollection().AddSingleton(new Fees(1)).BuildServiceProvider(),
            typeof(MachineDependentGrain)
        ).GetGrain<IMachineDependentGrain>("a");

        var large = await Assert.ThrowsAsync<PbftOperationException>(() => grain.Use("large"));
        Assert.Equal(ExecutionStatus.ResultTooLarge, large.Status);
        Assert.StartsWith("The result is 200002 bytes; the limit is 131063.", large.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<ArgumentException>(() => grain.Use(new('x', 300_000)));
    }

    [Fact]
    public async Task A_call_that_exhausts_the_stack_is_not_agreed_although_its_caller_catches_everything()
    {
        var services = new ServiceCollection().AddSingleton(new Fees(1)).BuildServiceProvider();
        var grain = new ReplicatedGrainTester(services, typeof(MachineDependentGrain)).GetGrain<IMachineDependentGrain>(
            "a"
        );

        var failure = await Assert.ThrowsAsync<PbftOperationException>(() => grain.Use("ignores"));

        Assert.Equal(ExecutionStatus.NotAgreed, failure.Status);
        Assert.Contains("MachineDependentGrain/a.Use", failure.Message, StringComparison.Ordinal);
    }

    public interface IMachineDependentGrain : IReplicatedGrain, IGrainWithStringKey
    {
        Task<string> Use(string what);
    }

    public sealed class CodedException(int code, string message) : Exception(message)
    {
        public override string Message => $"[{code}] {base.Message}";
    }

    [Trusted]
    public sealed class MachineDependentGrain(Fees fees, ILogger<MachineDependentGrain> log)
        : ReplicatedGrain,
            IMachineDependentGrain
    {
        private static int _calls;

        public Task<string> Use(string what) =>
            Task.FromResult(
                what switch
                {
                    "zone" => TimeZoneInfo.Local.Id,
                    "culture" => 1.5.ToString(System.Globalization.CultureInfo.DefaultThreadCurrentCulture),
                    "hash" => $"{what.GetHashCode(StringComparison.Ordinal)}",
                    "log level" => $"{log.IsEnabled(LogLevel.Trace)}",
                    "type" => GrainFactory.GetGrain<IMachineDependentGrain>("b").GetType().Name,
                    "static" => $"{++_calls}",
                    "type as text" => $"{GrainFactory.GetGrain<IMachineDependentGrain>("b").GetType()}",
                    "code" => throw new CodedException(42, "no money"),
                    "failed cast" => MessageOfCast(GrainFactory.GetGrain<IMachineDependentGrain>("b")),
                    "large" => new('x', 200_000),
                    "ignores" => $"{GrainFactory.GetGrain<IMachineDependentGrain>("b").Use("exhausts").IsFaulted}",
                    "exhausts" => throw new InsufficientExecutionStackException(),
                    _ => $"{fees.Cents}",
                }
            );

        private static string MessageOfCast(object reference)
        {
            try
            {
                return (string)reference;
            }
            catch (InvalidCastException failure)
            {
                return failure.Message;
            }
        }
    }
}
