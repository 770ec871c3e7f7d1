using OrleansPbft.Core;
using OrleansPbft.Core.Tests;

namespace OrleansPbft.Storage.Tests;

/// <summary>
/// n replicas of a key-value store, whose messages have envelopes that a journal can encode. Each record also goes to
/// <see cref="OnRecord"/>.
/// </summary>
internal sealed class JournalingCluster : InMemoryCluster
{
    private readonly EffectBuffer _output = new();

    public JournalingCluster(int replicas = 4, int checkpointInterval = 4, int logWindow = 8)
        : base(replicas, Make.Noon)
    {
        Options = new()
        {
            Cluster = new(replicas),
            CheckpointInterval = checkpointInterval,
            LogWindow = logWindow,
            PrimaryTerm = TimeSpan.FromDays(1),
        };
        Members = new TestMember[replicas];
        Records = [.. Enumerable.Range(0, replicas).Select(static _ => new List<JournalRecord>())];
    }

    public ProtocolOptions Options { get; }

    public TestMember[] Members { get; }

    /// <summary>All records of each replica.</summary>
    public List<JournalRecord>[] Records { get; }

    /// <summary>Called when a replica has made a record durable, before it sends anything that relies on it.</summary>
    public Action<int, JournalRecord> OnRecord { get; set; } = static (_, _) => { };

    /// <summary>Called when a replica has performed all effects of one step.</summary>
    public Action<int> OnStepped { get; set; } = static _ => { };

    public JournalingCluster Start()
    {
        for (var i = 0; i < Members.Length; i++)
        {
            _output.Clear();
            Members[i] = new(i, Options, records: null, _output, Now);
            Perform(i);
        }

        Settle();
        return this;
    }

    public override void Give(int to, in Input input)
    {
        _output.Clear();
        Members[to].Replica.Step(Now, input, _output);
        Perform(to);
    }

    protected override void Lead(int replica, in LeaderInput input)
    {
        _output.Clear();
        Members[replica].Leader.Step(Now, input, _output);
        Perform(replica);
    }

    protected override IPeerMessage Signed(IPeerMessage message) => Make.Signed(message);

    private void Perform(int replica)
    {
        Effect[] effects = [.. _output.Effects];
        foreach (var effect in effects.Where(static effect => effect.Kind == EffectKind.Persist))
        {
            Records[replica].Add(effect.Record);
            OnRecord(replica, effect.Record);
        }

        OnStepped(replica);
        foreach (var effect in effects)
        {
            if (effect is { Kind: EffectKind.Persist, Record.Kind: JournalRecordKind.StateFetched })
                Post(replica, replica, Input.StateSaved(effect.Record.Sequence));
            Route(replica, effect);
        }
    }
}
