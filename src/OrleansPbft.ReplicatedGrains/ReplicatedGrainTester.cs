using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Runs replicated grains in a unit test, without a cluster. Each call is executed by two replicas. If they disagree,
/// the test fails.
/// </summary>
/// <param name="services">What the grains' constructors ask for.</param>
/// <param name="grains">The classes of the grains.</param>
public sealed class ReplicatedGrainTester(IServiceProvider? services, params Type[] grains)
    : IReplicatedGrains,
        IGrainCaller
{
    private readonly ServiceTester<GrainCall, JsonElement> _tester = CreateTester(
        new(grains, services ?? new ServiceCollection().BuildServiceProvider())
    );

    /// <summary>Runs grains whose constructors ask for nothing.</summary>
    public ReplicatedGrainTester(params Type[] grains)
        : this(null, grains) { }

    /// <inheritdoc cref="ServiceTester{TCommand, TResult}.Time"/>
    public DateTimeOffset Time
    {
        get => _tester.Time;
        set => _tester.Time = value;
    }

    /// <inheritdoc cref="ServiceTester{TCommand, TResult}.Client"/>
    public ClientId Client
    {
        get => _tester.Client;
        set => _tester.Client = value;
    }

    /// <inheritdoc/>
    public TGrain GetGrain<TGrain>(string key)
        where TGrain : class, IReplicatedGrain => GrainProxy.Create<TGrain>(this, key);

    /// <summary>Runs the reminders that are due at <see cref="Time"/>.</summary>
    /// <exception cref="OperationRejectedException">One of them failed.</exception>
    public void RunReminders()
    {
        ReminderAnswer answer;
        do
        {
            answer = Run(GrainCall.Remind, isReadOnly: false).Deserialize<ReminderAnswer>(GrainClient.Json)!;
            if (answer.Problem is not null)
                throw new OperationRejectedException(answer.Problem);
        } while (answer.Next <= (Time - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond);
    }

    Task<JsonElement> IGrainCaller.CallAsync(GrainCall call, bool isReadOnly, CancellationToken cancellationToken)
    {
        try
        {
            return Task.FromResult(Run(call, isReadOnly));
        }
        catch (Exception problem) // for whoever waits for the task
        {
            return Task.FromException<JsonElement>(problem);
        }
    }

    internal JsonElement Run(GrainCall call, bool isReadOnly) =>
        isReadOnly ? _tester.Query(call) : _tester.Submit(call);

    private static ServiceTester<GrainCall, JsonElement> CreateTester(GrainClasses classes) =>
        new(() => new ReplicatedGrainService(classes));
}
