using System.Text;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Server;
using OrleansPbft.Services;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Executes a frozen journal up to its backup, and requires the digest that the recording replicas have signed.</summary>
internal sealed class FrozenReplay
{
    public FrozenReplay(Type[] grains, string journal, string backupPath)
    {
        using var backup = BackupFile.Open(backupPath);
        using var storage = new RecoveryStorage();
        var recovery = new StateRecovery(new(Backup: null, [journal], [], backup.Id.Sequence.Value), storage)
        {
            OnExecuting = TryAgain,
        };

        var state = recovery.Run(epoch => CreateServices(grains, recovery.Cluster.UpTo(epoch.Epoch)));

        Assert.Equal(backup.Id, state.Id);
        var store = new OrderedStore();
        store.Restore(state.OpenTables()[1]);
        RowKeys.UnionWith(new ServiceState(store).Keys("~").Select(static key => $"~{key}"));
        Export = TestReplica.Export(store.State);
    }

    /// <summary>All rows of the grains in the last state.</summary>
    public string Export { get; }

    /// <summary>The time of the last batch.</summary>
    public DateTimeOffset Time { get; private set; }

    /// <summary>Each grain call of the journal, with the steps that it takes in this build.</summary>
    public List<(string Call, int Steps)> Steps { get; } = [];

    /// <summary>The calls on which the recording replicas did not agree.</summary>
    public List<string?> NotAgreed { get; } = [];

    /// <summary>The keys of the last state's rows that are no records, and of all rows that a call has stored on the way.</summary>
    public HashSet<string> RowKeys { get; } = [];

    /// <summary>Replays the member.tar.gz of a release's folder.</summary>
    public static FrozenReplay OfMember(Type[] grains, string release)
    {
        var copy = Directory.CreateTempSubdirectory("orleanspbft-frozen-");
        try
        {
            FrozenFiles.Unpack(Path.Combine(release, "member.tar.gz"), copy.FullName);
            return new(grains, Path.Combine(copy.FullName, "journal"), Path.Combine(release, "backup.pbft"));
        }
        finally
        {
            copy.Delete(recursive: true);
        }
    }

    public static IReplicatedService[] CreateServices(Type[] grains, ClusterFile file)
    {
        var provider = new ServiceCollection().AddOptions().BuildServiceProvider();
        ServiceRegistration[] own =
        [
            new(GrainCall.Service, _ => new ReplicatedGrainService(new(grains, provider))
            {
                Options = new() { Cluster = new(4) },
            }),
            new(nameof(KeyValueStore), static _ => new KeyValueStore()),
        ];
        var cluster = EpochContext.CreateMember(
            file,
            member: "",
            file.Current.Options,
            votingKey: null,
            "It is a test."
        );
        return new AddedServices(provider, own).Create(cluster);
    }

    /// <summary>
    /// A recovery runs no grain. But during a rolling upgrade this build tries calls beside the frozen release, and must
    /// compute the same outcomes.
    /// </summary>
    private void TryAgain(ReplicatedState state, Batch batch)
    {
        if (batch.Timestamp.ToDateTimeOffset() is var time && time > Time) // an empty batch may have no time
            Time = time;
        if (batch.Outcome is not { } agreed)
            return;
        RowKeys.UnionWith(
            agreed
                .Writes.Where(static row => !row.Delta.IsEmpty)
                .Select(static row => Encoding.UTF8.GetString(row.Key.Span))
        );
        if (agreed.FailsNext)
            NotAgreed.Add(
                GrainCall.NameIn(
                    batch
                        .Requests.SelectMany(static request => request.Operations)
                        .ElementAt(agreed.Outcomes.Length)
                        .Span
                )
            );
        var trial = state.Trials.TryCreate(BatchEncoding.Encode(batch.Timestamp, batch.Requests))!;
        trial.Run(new RecordedSlices(agreed));
        var accepted = trial.Endorse(default).Calls[..agreed.Outcomes.Length].ToArray();

        Assert.Equal(
            agreed.Chain,
            BatchOutcome.ChainOf(trial.Base, accepted.Select(static request => request.Outcome))
        );
        foreach (var calls in accepted.Select(static call => call.Trace).OfType<List<GrainCallTrace>>())
            Steps.AddRange(
                calls.Select(call =>
                    ($"{trial.Sequence} {call.Grain}/{call.Key}.{call.Method} {call.Error}".TrimEnd(), call.Steps)
                )
            );
    }

    /// <summary>Skips the calls for which the recording replicas had no time left.</summary>
    private sealed class RecordedSlices(BatchOutcome agreed) : ICallMonitor
    {
        private int _next;

        public bool IsOverdue => agreed.Outcomes.Skip(_next).All(static outcome => outcome.IsEmpty);

        public bool IsTurnOver => _next < agreed.Outcomes.Length && agreed.Outcomes[_next].IsEmpty;

        public void OnRequest(RequestId request) { }

        public void OnOperation(int position) => _next = position + 1;
    }
}
