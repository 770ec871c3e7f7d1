using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Security.Tests;

/// <summary>Checks that the vectors of tests/vectors/messages.md mean what that file says.</summary>
public sealed class WireFormatVectorTests : IDisposable
{
    private static readonly string[] Page = File.ReadAllLines(
        Path.Combine(Repository.Root, "tests/vectors/messages.md")
    );

    private readonly TestKeys _cluster = new();

    public static TheoryData<string> Names => [.. Blocks("vector").Select(vector => vector["name"])];

    [Theory, MemberData(nameof(Names))]
    public void A_documented_test_vector_opens_as_described(string name)
    {
        var vector = Blocks("vector").Single(block => block["name"] == name);
        var envelope = Convert.FromHexString(vector["envelope"]);

        var reason = _cluster.Verifier().TryVerify(envelope, out var input);

        if (vector.TryGetValue("rejected as", out var expectedReason))
        {
            Assert.Equal(expectedReason, reason.ToString());
            return;
        }

        Assert.Equal(RejectReason.None, reason);
        Assert.Equal(vector["decodes as"], input.ToString());
        AssertHashes(vector, Forge.Frame(envelope));
    }

    [Fact]
    public void Every_message_kind_and_tag_type_has_a_test_vector()
    {
        var frames = Blocks("vector")
            .Concat(Blocks("mac-vector"))
            .Where(vector => vector.ContainsKey("decodes as"))
            .Select(vector => Forge.Frame(Convert.FromHexString(vector["envelope"])))
            .ToArray();

        Assert.Equal(
            Enum.GetValues<MessageKind>().Where(kind => kind != MessageKind.None),
            frames.Select(frame => frame.Kind).Distinct().Order()
        );
        Assert.Equal(
            [TagType.Signature, TagType.BatchSignature, TagType.Mac, TagType.SignatureAndMacs],
            frames.Select(frame => frame.TagType).Distinct().Order()
        );
        Assert.Equal(12, Blocks("vector").Count(vector => vector.ContainsKey("rejected as")));
    }

    [Fact]
    public void The_documented_keys_and_digests_are_correct()
    {
        var values = Assert.Single(Blocks("values"));

        for (var i = 0; i < 4; i++)
            Assert.Equal(values[$"replica {i}"], _cluster.Membership.Replicas[i].ToString());
        Assert.Equal(values["client"], _cluster.ClientKey.PublicKey.ToString());
        Assert.Equal(values["cluster id"], _cluster.Membership.Id.ToString());
        Assert.Equal(values["client id"], _cluster.Client.Client.ToString());
        Assert.Equal(values["digest of the null batch"], BatchEncoding.Null.Digest.ToHex());

        var proposal = Blocks("vector").Single(vector => vector["name"] == "a proposal of both requests");
        _cluster.Verifier().TryVerify(Convert.FromHexString(proposal["envelope"]), out var input);
        Assert.Equal(values["digest of the batch of both requests"], input.PrePrepare.Digest.ToHex());
    }

    [Fact]
    public void Every_reject_reason_is_documented()
    {
        var text = File.ReadAllText(Path.Combine(Repository.Root, "docs/reference/wire-format.md"));

        foreach (var reason in Enum.GetNames<RejectReason>().Where(name => name != nameof(RejectReason.None)))
        {
            Assert.Contains(reason, text, StringComparison.Ordinal);
        }
    }

    public void Dispose() => _cluster.Dispose();

    private static void AssertHashes(Dictionary<string, string> vector, EnvelopeFrame frame)
    {
        if (frame.TagType == TagType.Signature)
        {
            Assert.Equal(vector["signing hash"], SigningHash.OfEnvelope(frame.Signed.Span).ToHex());
            return;
        }

        var leaf = SigningHash.OfLeaf(frame.Signed.Span);
        var root = MerkleTree.RootOf(leaf, frame.LeafIndex, frame.LeafCount, frame.Path.Span);
        Assert.Equal(vector["leaf hash"], leaf.ToHex());
        Assert.Equal(vector["root"], root.ToHex());
        Assert.Equal(
            vector["signing hash"],
            SigningHash.OfBatch(frame.Cluster, frame.Replica, frame.LeafCount, root).ToHex()
        );
    }

    /// <summary>
    /// The fenced blocks of one language: lines "name: value", and after "envelope:" only hexadecimal.
    /// </summary>
    internal static IEnumerable<Dictionary<string, string>> Blocks(string language)
    {
        for (var i = 0; i < Page.Length; i++)
        {
            if (Page[i] != $"```{language}")
                continue;
            var block = new Dictionary<string, string>();
            for (i++; Page[i] != "```"; i++)
            {
                if (Page[i].StartsWith(' '))
                    block["envelope"] += Page[i].Trim();
                else
                {
                    var colon = Page[i].IndexOf(": ", StringComparison.Ordinal);
                    block[Page[i].Split(": ")[0].TrimEnd(':')] = colon < 0 ? "" : Page[i][(colon + 2)..];
                }
            }

            yield return block;
        }
    }
}
