using OrleansPbft.Services;
using OrleansPbft.Services.Tests.Configuration;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>A full state refuses what would make it larger, and nothing else. The quota is 1 MiB.</summary>
public sealed class StateQuotaTests
{
    private const int Store = 0;
    private const int Configuration = 2;
    private const int ValueBytes = 60_000;

    private readonly ConfigurationUnderTest _epoch = new(
        TestMembers.Found(options: new() { Cluster = new(4), MaxStateMiB = 1 })
    );
    private readonly RecordingService _recorder = new();
    private ReplicatedState _state;
    private long _number;

    public StateQuotaTests()
    {
        _state = Create(_epoch.Current, _epoch.Service);
        for (var key = 0; key < 18; key++) // the last one exceeds the quota
            Assert.Equal(ExecutionStatus.Done, Execute(Store, Put($"{key}", ValueBytes)).Status);
    }

    [Fact]
    public void A_write_that_would_grow_a_full_state_is_refused_and_changes_nothing()
    {
        var before = Tables();

        Assert.All([Execute(Store, Put("new", 0)), Execute(Store, Put("1", ValueBytes + 1))], static result =>
            Assert.Equal($"Rejected: {StateQuota.Refusal}", $"{result}")
        );

        Assert.Equal(before, Tables());
        Assert.Empty(_recorder.Applied);

        Digest[] Tables() => [.. _state.Services.Select(static service => service.State.Root)];
    }

    [Fact]
    public void Reads_overwrites_and_deletions_work_and_a_deletion_makes_room()
    {
        Assert.All(
            [KeyValueOperation.Get("1"), Put("1", ValueBytes), KeyValueOperation.Delete("2"), Put("new", ValueBytes)],
            operation => Assert.Equal(ExecutionStatus.Done, Execute(Store, operation).Status)
        );

        Assert.Equal(ExecutionStatus.Rejected, Execute(Store, Put("more", 0)).Status);
    }

    [Fact]
    public void An_epoch_raises_the_quota_of_a_full_state()
    {
        Send(_epoch.Proposal("a", TestMembers.Changes((Setting.Option + nameof(ProtocolOptions.MaxStateMiB), "2"))));
        var proposal = _epoch.Service.RecordOf("a").Open!;
        foreach (var member in "bc")
            Send(_epoch.Response($"{member}", proposal, ProposalResponse.Approve));
        foreach (var member in "abc")
            Send(_epoch.Readiness($"{member}", proposal));

        var final = _state.TakeSnapshot();
        var next = ConfigurationUnderTest.After(_epoch.File, final).Current;
        _state = Create(next, new(next, _epoch.Clients));

        Assert.True(_state.Restore(final));
        Assert.Equal(ExecutionStatus.Done, Execute(Store, Put("new", ValueBytes)).Status);

        void Send(ConfigurationCommand command) =>
            Assert.Equal(ExecutionStatus.Done, Execute(Configuration, command.Encode()).Status);
    }

    private static byte[] Put(string key, int bytes) => KeyValueOperation.Put(key, new byte[bytes]);

    private ReplicatedState Create(ClusterConfiguration epoch, ConfigurationService service) =>
        new(epoch.Options, epoch.Membership.Id, new KeyValueStore(), _recorder, service);

    private OperationResult Execute(int service, byte[] operation)
    {
        var output = new EffectBuffer();
        var request = new Request(Make.Id(++_number), [ServiceAddress.Add(operation, service, services: 3)], default);
        Assert.True(
            _state.Execute(_state.LastExecuted.Next, Make.Batch(Make.Noon, request), View.Initial, default, output)
        );
        Assert.True(OperationResults.TryRead(output.Effects[0].ReplyMessage.Results, out var results));
        return results.Single();
    }
}
