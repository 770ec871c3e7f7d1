using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using OrleansPbft.Admin;

namespace OrleansPbft.Server.Tests;

/// <summary>
/// Grains return types of the client library. Orleans must be able to serialize them, although that library does not
/// reference Orleans.
/// </summary>
public sealed class SerializerTests : IDisposable
{
    private readonly ServiceProvider _services = new ServiceCollection()
        .AddSerializer(static serializers =>
            serializers.AddAssembly(typeof(IReplicaGrain).Assembly).AddAssembly(typeof(ReplicatedGrain).Assembly)
        )
        .BuildServiceProvider();

    public void Dispose() => _services.Dispose();

    [Fact]
    public void A_caller_without_the_server_package_can_read_a_failure()
    {
        var failure = new PbftTimeoutException("Late.", mayHaveExecuted: true);
        using var caller = new ServiceCollection()
            .AddSerializer()
            .Configure<Orleans.Serialization.Configuration.TypeManifestOptions>(static types =>
                types.Serializers.RemoveWhere(static serializer =>
                    serializer.Assembly == typeof(IReplicaGrain).Assembly
                )
            )
            .BuildServiceProvider();

        var bytes = _services.GetRequiredService<Serializer>().SerializeToArray<Exception>(failure);

        Assert.True(
            Assert
                .IsType<PbftTimeoutException>(caller.GetRequiredService<Serializer>().Deserialize<Exception>(bytes))
                .MayHaveExecuted
        );
    }

    [Fact]
    public void A_status_or_fault_document_survives_serialization()
    {
        var status = new ReplicaStatusDocument(
            Id: 2,
            State: "Behind",
            View: 3,
            LastExecuted: 5,
            StableCheckpoint: 4,
            StateDigest: "ab",
            Pending: 6,
            InFlight: 7,
            Sessions: 8,
            RefusedBusy: 9,
            Accusations: 12,
            HaltedBecause: "no room",
            Fault: "lie",
            AgreedTime: DateTimeOffset.UnixEpoch.AddDays(14)
        )
        {
            Rejected = new Dictionary<string, long> { ["BadSignature"] = 10 },
            Ignored = new Dictionary<string, long> { ["Old"] = 11 },
            Evidence = ["it lied"],
        };
        var fault = new FaultDocument(Replica: 1, Mode: "lie", Acts: 2);

        Assert.Equivalent(status, Cross(status), strict: true);
        Assert.Equal(fault, Cross(fault));
        Assert.Equal(fault with { Mode = null }, Cross(fault with { Mode = null }));
    }

    [Fact]
    public void Inside_a_process_nothing_is_copied()
    {
        var copier = _services.GetRequiredService<DeepCopier>();
        var fault = new FaultDocument(Replica: 1, Mode: "lie", Acts: 2);
        var failure = new PbftFaultyClusterException("faulty");

        Assert.Same(fault, copier.Copy(fault));
        Assert.Same(failure, copier.Copy(failure));
    }

    [Fact]
    public void Every_exception_survives_serialization_with_its_type_and_properties()
    {
        PbftException[] failures =
        [
            new PbftBusyException("busy", TimeSpan.FromSeconds(3), mayHaveExecuted: true),
            new PbftTimeoutException("late", mayHaveExecuted: false),
            new PbftSessionLostException("lost"),
            new PbftResultDroppedException(new(7)),
            new PbftResultUnreadableException("executed"),
            new PbftCallIdConflictException("used"),
            new PbftIndexNotReadyException("filling"),
            new PbftMigrationPendingException("migrating"),
            new PbftCallExpiredException("id", "late"),
            new PbftOutcomeUnknownException("id", "withheld") { Token = "token" },
            new PbftFaultyClusterException("faulty"),
            new PbftConnectionException("gone", mayHaveExecuted: true),
            new PbftNotListedException(new ClientId(5), mayHaveExecuted: true),
            new PbftOperationException(ExecutionStatus.Rejected, "no") { IsFinal = true },
            new PbftOperationException(ExecutionStatus.ResultTooLarge, "large"),
            new PbftNoReceiptException(17, "No quorum has signed."),
            new PbftRetiredKeysException("aged"),
            new PbftSealingException("damaged"),
            new PbftEventsExpiredException("Account", new(new(128), 3, 1)),
            new PbftRefusedException(429, "busy", "later"),
        ];

        Assert.Empty(
            typeof(PbftException)
                .Assembly.GetTypes()
                .Where(static type => type.IsSubclassOf(typeof(PbftException)))
                .Except(failures.Select(static failure => failure.GetType()))
        );
        foreach (var failure in failures)
        {
            var crossed = Cross<Exception>(failure);
            Assert.Equal(failure.GetType(), crossed.GetType());
            Assert.Equal((failure.Message, failure.IsFinal), (crossed.Message, ((PbftException)crossed).IsFinal));
            var own = failure
                .GetType()
                .GetProperties()
                .Where(static property => property.DeclaringType!.IsAssignableTo(typeof(PbftException)));
            Assert.All(own, property => Assert.Equal(property.GetValue(failure), property.GetValue(crossed)));
        }
    }

    private T Cross<T>(T value)
    {
        var serializer = _services.GetRequiredService<Serializer>();
        return serializer.Deserialize<T>(serializer.SerializeToArray(value))!;
    }
}
