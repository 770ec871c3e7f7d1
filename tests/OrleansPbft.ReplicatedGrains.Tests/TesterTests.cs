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
    public async Task A_second_process_shows_what_depends_on_the_machine()
    {
        var grains = new ReplicatedGrainTester(
            new ServiceCollection().AddSingleton(new Fees(1)).BuildServiceProvider(),
            typeof(Careless)
        );
        using var process = grains.UseSecondProcess(static services => services.AddSingleton(new Fees(1)));
        var careless = grains.GetGrain<ICareless>("a");

        Assert.Equal("1", await careless.Use("fees"));
        foreach (var what in new[] { "zone", "culture", "hash", "static" })
            await Assert.ThrowsAsync<ReplicasDisagreeException>(() => careless.Use(what));
        // The weaver has rewritten these calls to give the same result in every process.
        Assert.Equal("True", await careless.Use("log level"));
        Assert.Equal(nameof(ICareless), await careless.Use("type"));
        await Assert.ThrowsAsync<PbftOperationException>(() => careless.Use("type as text"));
        Assert.Equal("[42] no money", (await Assert.ThrowsAsync<CodedException>(() => careless.Use("code"))).Message);
        Assert.Contains("'GrainReference'", await careless.Use("failed cast"));
    }

    [Fact]
    public async Task It_has_the_limits_of_a_cluster()
    {
        var careless = new ReplicatedGrainTester(
            new ServiceCollection().AddSingleton(new Fees(1)).BuildServiceProvider(),
            typeof(Careless)
        ).GetGrain<ICareless>("a");

        var large = await Assert.ThrowsAsync<PbftOperationException>(() => careless.Use("large"));
        Assert.Equal(ExecutionStatus.ResultTooLarge, large.Status);
        Assert.StartsWith("The result has 200002 bytes, and may have 131063.", large.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<ArgumentException>(() => careless.Use(new('x', 300_000)));
    }

    [Fact]
    public async Task A_call_that_exhausts_the_stack_is_not_agreed_although_its_caller_catches_everything()
    {
        var services = new ServiceCollection().AddSingleton(new Fees(1)).BuildServiceProvider();
        var careless = new ReplicatedGrainTester(services, typeof(Careless)).GetGrain<ICareless>("a");

        var failure = await Assert.ThrowsAsync<PbftOperationException>(() => careless.Use("ignores"));

        Assert.Equal(ExecutionStatus.NotAgreed, failure.Status);
        Assert.Contains("Careless/a.Use", failure.Message, StringComparison.Ordinal);
    }

    public interface ICareless : IReplicatedGrain, IGrainWithStringKey
    {
        Task<string> Use(string what);
    }

    public sealed class CodedException(int code, string message) : Exception(message)
    {
        public override string Message => $"[{code}] {base.Message}";
    }

    [Trusted]
    public sealed class Careless(Fees fees, ILogger<Careless> log) : ReplicatedGrain, ICareless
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
                    "type" => GrainFactory.GetGrain<ICareless>("b").GetType().Name,
                    "static" => $"{++_calls}",
                    "type as text" => $"{GrainFactory.GetGrain<ICareless>("b").GetType()}",
                    "code" => throw new CodedException(42, "no money"),
                    "failed cast" => MessageOfCast(GrainFactory.GetGrain<ICareless>("b")),
                    "large" => new('x', 200_000),
                    "ignores" => $"{GrainFactory.GetGrain<ICareless>("b").Use("exhausts").IsFaulted}",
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
