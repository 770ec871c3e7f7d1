using System.Text;
using System.Text.Json.Nodes;
using OrleansPbft.Client;
using OrleansPbft.Services.Tests.SignedCalls;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Tests;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Services.Tests.Organisations;

/// <summary>What a verifier is shown, which cluster file it trusts, and what it must say without trust in retired keys.</summary>
internal sealed record Proof(string Name, string Cluster, string Receipt, string Verdict);

/// <summary>
/// Holds every voting key that was ever retired, and the key of the one faulty member. The members a, b and c replace
/// their keys one after another, so epoch 3 has only one key of epoch 0: that of the faulty member d.
/// </summary>
internal sealed class RetiredKeyThief
{
    public const string Valid = "valid";
    public const string Retired = "retired";
    public const string Invalid = "invalid";

    private readonly RelayUnderTest _relay;
    private readonly ClusterFile _founded;
    private readonly ClusterFile _today;
    private readonly ClusterFile _branch;

    public RetiredKeyThief(RelayUnderTest relay)
    {
        _relay = relay;
        _founded = relay.File;
        _today = Rotate(_founded, "next");
        _branch = Rotate(_founded, "thief").After(epochs: 2);
        Clusters = new()
        {
            ["founding"] = JsonNode.Parse(_founded.ToJson()),
            ["upgraded"] = JsonNode.Parse(_founded.After(epochs: 1).ToJson()),
            ["one rotation"] = JsonNode.Parse(_today.UpTo(1).ToJson()),
            ["two rotations"] = JsonNode.Parse(_today.UpTo(2).ToJson()),
            ["today"] = JsonNode.Parse(_today.ToJson()),
            ["today over HTTP"] = Describe(_today),
            ["seven members"] = JsonNode.Parse(
                End(_founded, _founded.Current.ToMembers("a", "b", "d", "e", "f", "g", "h")).ToJson()
            ),
            ["false keys"] = Describe(_branch, "epochs", null),
            ["false keys with true certificates"] = Describe(_branch.UpTo(3), "epochs", Describe(_today)["epochs"]),
            ["a false founding"] = Describe(Found(["w", "x", "y", "z"]), "clusterId", $"{_founded.Id}"),
        };
    }

    public JsonObject Clusters { get; }

    /// <summary>True receipts, which age, and the thief's forgeries.</summary>
    public IEnumerable<Proof> MakeProofs()
    {
        var paid = _relay.ReceiptOf(_relay.Sign(RelayUnderTest.Deposit));
        var read = GrainCall.ReadHistory(nameof(Wallet), RelayUnderTest.Zoe, new());
        var history = _relay.ReceiptOf(_relay.Sign(read, isRead: true));
        yield return Of("a receipt of the trusted epoch", "founding", paid, Valid);
        yield return Of("a receipt with f + 1 current keys", "one rotation", paid, Valid);
        yield return Of("a receipt with f current keys", "two rotations", paid, Retired);
        yield return Of("a receipt with f + 1 current keys only by the old f", "seven members", paid, Retired);
        yield return Of("a receipt with only retired keys", "today over HTTP", paid, Retired);
        yield return Of("a history with f + 1 current keys", "one rotation", history, Valid);
        yield return Of("a history without current keys", "today", history, Retired);
        yield return Of(
            "a changed history without current keys",
            "today",
            Forgeries.WithoutNewestEntry(history),
            Invalid
        );
        var renewed = _relay.Cluster.ReceiptOf(RelayUnderTest.Web, paid.Index, _today);
        foreach (var cluster in new[] { "founding", "today", "today over HTTP" })
            yield return Of($"a new proof of an old entry, trusting {cluster}", cluster, renewed, Valid);

        // The thief repeats the user's true token, so only the keys give these forgeries away.
        var tomorrow = paid.Leaf with { Time = paid.Leaf.Time.Plus(TimeSpan.FromDays(1)) };
        var afterwards = paid.Leaf with { Sequence = _today.Start.Sequence.Next };
        foreach (var cluster in new[] { "today", "today over HTTP" })
        {
            foreach (var epoch in new[] { 0, 1 })
                yield return Of(
                    $"a backdated forgery in epoch {epoch}, trusting {cluster}",
                    cluster,
                    Forge(_today.UpTo(epoch), paid.Leaf),
                    Retired
                );
            yield return Of(
                $"a forgery with a later time, trusting {cluster}",
                cluster,
                Forge(_founded, tomorrow),
                Invalid
            );
            yield return Of(
                $"a forgery with a later sequence, trusting {cluster}",
                cluster,
                Forge(_founded, afterwards),
                Invalid
            );
            foreach (var epoch in new[] { 2, 3, 5 })
                yield return Of(
                    $"a branch up to epoch {epoch}, trusting {cluster}",
                    cluster,
                    Forge(_branch.UpTo(epoch), paid.Leaf),
                    Invalid
                );
        }

        yield return Of("a branch, trusting a file without later epochs", "founding", Forge(_branch, paid.Leaf), Valid);
        yield return Of(
            "a receipt that lacks an epoch with the same keys",
            "upgraded",
            Forge(_founded, tomorrow),
            Valid
        );
        yield return Of("a file with false keys", "false keys", Forge(_branch, paid.Leaf), Invalid);
        yield return Of(
            "a file with other keys than its certificates",
            "false keys with true certificates",
            renewed,
            Invalid
        );
        yield return Of("a file with a false founding", "a false founding", paid, Invalid);

        var signed = Encoding.Latin1.GetString(paid.Body.Span);
        var signature = Encoding.Latin1.GetString(LedgerBody.Read(paid.Body).Operation.Span).Split('.')[2];
        var body = Encoding.Latin1.GetBytes(
            signed.Replace(signature, new('A', signature.Length), StringComparison.Ordinal)
        );
        yield return Of(
            "a user who has signed nothing",
            "founding",
            Forge(_founded, paid.Leaf with { Body = Digest.Of(body) }).WithBody(body),
            Invalid
        );

        Receipt Forge(ClusterFile file, LedgerLeaf leaf) => new(0, leaf, paid.Body, [], Sign(file, leaf.Hash));
        static Proof Of(string name, string cluster, Receipt receipt, string verdict) =>
            new(name, cluster, $"{receipt}", verdict);
    }

    private static ClusterFile Rotate(ClusterFile file, string keys) =>
        Founders[..3].Aggregate(file, (file, member) => End(file, NewVotingKey(member, $"{member}/{keys}")));

    /// <summary>Ends an epoch an hour after the true receipts were signed.</summary>
    private static ClusterFile End(ClusterFile file, ConfigurationChanges changes)
    {
        var state = file.FinalState(changes);
        var header = state.Header with { Timestamp = state.Header.Timestamp.Plus(TimeSpan.FromHours(1)) };
        return file.With(new(changes, file.Current.Certify(state.Sequence, header)));
    }

    private static JsonNode Describe(ClusterFile file) => JsonNode.Parse(new ClusterInfo(file).ToJson())!;

    private static JsonNode Describe(ClusterFile file, string member, JsonNode? value)
    {
        var document = Describe(file);
        document[member] = value?.DeepClone();
        return document;
    }

    /// <summary>Signs a ledger of one entry, with each key of a file's last epoch that the thief has.</summary>
    private CertifiedCheckpoint Sign(ClusterFile file, Digest root)
    {
        var secret = _today.Current.Membership.Replicas[..3];
        var note = new LedgerCheckpoint(LedgerCheckpoint.OriginOf(file.Id), 1, root);
        foreach (var key in file.Current.Membership.Replicas.Except(secret))
            note = note.TryAdd(key, note.Sign(PairOf(key)))!;
        return new(note, [.. file.Certificates]);
    }
}
