using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using OrleansPbft.Node;
using OrleansPbft.Server;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.Races;

/// <summary><see cref="EpochManager"/> and its <see cref="NodeScheduler"/>, on a <see cref="NodeThread"/>.</summary>
internal static class EpochScenarios
{
    private static readonly ClusterFile Founded = TestMembers.Found();
    private static readonly ClusterFile First = Founded.After(epochs: 1);
    private static readonly ClusterFile Second = First.After(epochs: 1);

    /// <summary>
    /// Two threads learn of different epochs while the node starts to follow epochs. The node must enter the later
    /// epoch. The clock stands still, so a lost wake-up would prevent that.
    /// </summary>
    public static string Learn()
    {
        var (host, clock) = (new Newcomer(), new HostClock(new ManualTime()));
        using var thread = new NodeThread(clock);
        PbftNode node = null!;
        using var hosted = new HostedNode(static () => 0, wake => node = new(host, clock, wake));
        node.Epochs!.Start();
        hosted.Lease(thread.RunAsync);
        Start(() => node.Epochs.Learn(First));
        Start(() => node.Epochs.Learn(Second));
        node.FollowEpochs();

        WaitUntil(() => host.Saved == 2);
        hosted.StopAsync().Wait();
        JoinAll();

        Assert(node.Epochs.Newest == Second, "An earlier epoch has replaced a later one.");
        Assert(host.Entered is [0, 1, 2] or [0, 2], "An epoch was entered twice, or out of order.");
        return string.Join(' ', host.Entered);
    }

    /// <summary>The process of a member that waits to be added, and so runs no replica.</summary>
    private sealed class Newcomer : INodeEnvironment, IMemberFolder
    {
        public List<long> Entered { get; } = [];

        /// <summary>The epoch of the folder's cluster file.</summary>
        public long Saved { get; private set; }

        public IMemberFolder Folder => this;

        public IMemberNetwork Network => throw new NotSupportedException();

        public ILogger Log => NullLogger.Instance;

        public IReadOnlyDictionary<string, string> Program => Founded.Current.Program;

        public ProtocolOptions Options => Founded.Current.Options;

        public JournalOptions JournalOptions { get; } = new();

        public string DeclareLostCommand => "";

        public string Path => "";

        public string Member => "e";

        public ClusterFile File => Founded;

        public KeyPair Identity => TestMembers.Key("e/identity");

        public string? RetiredIdentityProblem => null;

        public MemberDirectory OpenDirectory()
        {
            var disk = new SimulatedStorage();
            MemberDirectory.Create(disk, TestMembers.Key("e/voting"));
            return MemberDirectory.Open(disk, Member, Founded, JournalOptions);
        }

        public EpochContext CreateCluster(
            ClusterFile file,
            KeyPair? votingKey,
            string? inactive,
            ClusterConfiguration? proposed
        ) => EpochContext.CreateMember(file, Member, Options, votingKey, inactive);

        public void Enter(EpochContext cluster, ReplicaHost? replica) => Entered.Add(cluster.Info.Epoch);

        public string? TryUpdate(ClusterFile file)
        {
            Saved = file.Current.Epoch;
            return null;
        }

        public void OnFailed(Exception failure) => Assert(false, "It no longer follows the epochs: {0}", failure);

        public void UseIdentityOf(ClusterConfiguration configuration) { }

        public ReplicaHost CreateReplica(EpochContext cluster, RecoveredJournal? journal) =>
            throw new NotSupportedException();

        public void TryConnections(EpochContext cluster, ReplicaHost replica, KeyPair identity) =>
            throw new NotSupportedException();

        public Task<bool> CheckUpgradeAsync(long epoch, StateLease lease) => throw new NotSupportedException();

        public void StopForUpgrade() => throw new NotSupportedException();

        public void OnSafeToStop() => throw new NotSupportedException();

        public KeyPair? LoadIdentityOf(ClusterConfiguration configuration) => throw new NotSupportedException();

        public IReadOnlyDictionary<string, string>? LoadNextProgram() => throw new NotSupportedException();
    }
}
