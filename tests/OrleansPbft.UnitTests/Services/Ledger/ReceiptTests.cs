using System.Formats.Asn1;
using System.Globalization;
using System.Numerics;
using System.Security.Cryptography;
using System.Text;
using OrleansPbft.Core.Tests;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.Ledger.LedgerUnderTest;

namespace OrleansPbft.Services.Tests.Ledger;

/// <summary>What a receipt proves without a network, and what is refused.</summary>
public sealed class ReceiptTests
{
    private static readonly ClusterFile Founded = Found();
    private static readonly ClusterInfo Trusted = new(Founded.Founding);

    /// <summary>One member after another is replaced, until no founder is left.</summary>
    private static readonly ClusterFile Replaced = new[] { "bcde", "cdef", "defg", "efgh" }.Aggregate(
        Founded,
        static (file, members) => file.Then(file.Current.ToMembers([.. members.Select(static name => $"{name}")]))
    );

    private readonly LedgerUnderTest _ledger = new LedgerUnderTest().Fill(7);

    private Receipt Genuine => _ledger.ReceiptOf(Founded, 5);

    [Fact]
    public void A_receipt_names_the_caller_the_call_the_time_and_the_result()
    {
        var proven = Receipt.Verify(Genuine.ToString(), Trusted);

        Assert.Equal(
            $"""
            At 2023-11-14 22:13:20.000000 UTC, the client {Alice} called
              put "key 5" = "v"
            The result was
              Written, version 6
            This is entry 5 in the ledger of the cluster {Founded.Id}.
            It is signed by a quorum of epoch 0: a, b, c.
            """,
            proven.ToString()
        );
    }

    [Fact]
    public void Text_chosen_by_a_client_cannot_pass_for_another_call_or_result()
    {
        _ledger.Submit(ForStore(KeyValueOperation.Put("a\" = \"1\"\nThe result was", [0xff])), ForStore([0xff]));

        Assert.Equal(
            """put "a\" = \"1\"\nThe result was" = 0xff""",
            _ledger.ReceiptOf(Founded, 7).Verify(Trusted).Entry.Call!.OperationText
        );
        Assert.StartsWith(
            "KeyValueStore 0xff -> rejected: \"",
            _ledger.ReceiptOf(Founded, 8).Verify(Trusted).Entry.Call!.ToString(),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void A_receipt_survives_erasure_and_carriage_returns_and_proves_less_without_its_body()
    {
        var before = Genuine.ToString();
        _ledger.Erase(5);

        var entry = Receipt.Verify(before.ReplaceLineEndings("\r\n"), Trusted).Entry;

        Assert.NotNull(entry.Call);
        Assert.Equal(entry with { Call = null }, Receipt.Verify(Genuine.ToString(), Trusted).Entry);
        Assert.Equal(before, Receipt.Parse(before).ToString());
    }

    [Fact]
    public void A_receipt_verifies_from_the_founding_document_and_each_later_epoch_after_all_members_change()
    {
        var text = _ledger.ReceiptOf(Replaced, 5).ToString();

        foreach (var epoch in Replaced.Configurations)
        {
            var proven = Receipt.Verify(text, new(Replaced.UpTo(epoch.Epoch)));
            Assert.Equal((Founded.Id, 4, "efg"), (proven.Cluster, proven.Epoch, string.Concat(proven.Signers)));
        }
    }

    [Fact]
    public void Members_count_only_in_their_own_epoch_and_an_epoch_only_with_all_its_certificates()
    {
        var (latest, certificates) = (_ledger.ReceiptOf(Replaced, 5), Replaced.Certificates);
        var hostile = Founded.End(Founded.Current.ToMembers("e", "f", "g", "h"), signers: ["a", "b"]);

        AssertRefused("Only 0 members of epoch 4", WithEpochs(Genuine, [.. certificates]));
        AssertRefused("Only 0 members of epoch 0", WithEpochs(latest, []));
        AssertRefused("Only 2 members of epoch 2", WithEpochs(latest, [.. certificates.Take(2)]));
        AssertRefused("not that of a member of epoch 0", WithEpochs(latest, [.. certificates.Skip(1)]));
        AssertRefused("2 members of epoch 0 have signed", WithEpochs(latest, [hostile]));
        AssertRefused(
            "have not signed these changes",
            WithEpochs(latest, [certificates[0] with { Changes = hostile.Changes }])
        );
        AssertRefused("epoch certificates are malformed", WithEpochs(latest, [null!]));

        static Receipt WithEpochs(Receipt receipt, EpochCertificate[] epochs) =>
            With(receipt, receipt.Checkpoint with { Epochs = epochs });
    }

    /// <summary>With 5 or 6 replicas, two sets of 2f + 1 may share no correct one.</summary>
    [Theory]
    [InlineData("a", 1)]
    [InlineData("abcd", 3)]
    [InlineData("abcde", 4)]
    [InlineData("abcdef", 4)]
    [InlineData("abcdefg", 5)]
    public void A_receipt_needs_a_quorum_of_different_members(string members, int quorum)
    {
        var file = Found(members);
        int[] signers = [.. Enumerable.Range(members.Length - quorum, quorum)];
        var (trusted, reason) = (
            new ClusterInfo(file.Founding),
            $"Only {quorum - 1} members of epoch 0 have signed it"
        );

        Assert.Equal(quorum, _ledger.ReceiptOf(file, 5, signers: signers).Verify(trusted).Signers.Count);
        AssertRefused(reason, _ledger.ReceiptOf(file, 5, signers: signers[1..]), trusted);
        AssertRefused(reason, _ledger.ReceiptOf(file, 5, signers: [.. signers[1..], .. signers[1..]]), trusted);
    }

    /// <summary>A recovered cluster has the same keys, and another id.</summary>
    [Fact]
    public void A_receipt_of_another_cluster_is_refused_also_if_it_has_the_same_keys()
    {
        var (twin, strangers) = (Found(ledgerMiB: 65), Found("wxyz"));

        AssertRefused("The receipt is from the log", _ledger.ReceiptOf(twin, 5));
        AssertRefused("signature of replica 0 is not valid", Renamed(twin));
        AssertRefused("Only 0 members", Renamed(strangers));

        Receipt Renamed(ClusterFile other) =>
            Receipt.Parse(
                _ledger.ReceiptOf(other, 5).ToString().Replace($"{other.Id}", $"{Founded.Id}", StringComparison.Ordinal)
            );
    }

    [Fact]
    public void A_forged_part_is_named()
    {
        const string NotInLedger = "not in the ledger that was signed";
        var (receipt, other) = (Genuine, new LedgerUnderTest().Fill(7, valueBytes: 2).ReceiptOf(Founded, 5));
        var unsigned = receipt.Checkpoint.Note with { Root = other.Checkpoint.Note.Root };

        AssertRefused("call or result was changed", receipt.WithBody(other.Body));
        AssertRefused(
            NotInLedger,
            new(5, receipt.Leaf with { Body = other.Leaf.Body }, other.Body, receipt.Path, receipt.Checkpoint)
        );
        AssertRefused(
            NotInLedger,
            new(5, receipt.Leaf with { Client = Stranger }, receipt.Body, receipt.Path, receipt.Checkpoint)
        );
        AssertRefused(
            NotInLedger,
            new(5, receipt.Leaf with { Time = new(1) }, receipt.Body, receipt.Path, receipt.Checkpoint)
        );
        AssertRefused(NotInLedger, new(4, receipt.Leaf, receipt.Body, receipt.Path, receipt.Checkpoint));
        AssertRefused(NotInLedger, new(5, receipt.Leaf, receipt.Body, receipt.Path[1..], receipt.Checkpoint));
        AssertRefused("is not valid for its checkpoint", With(other, new(unsigned, [])));
    }

    [Fact]
    public void Signatures_of_others_are_ignored_up_to_a_limit()
    {
        var text = Genuine.ToString() + string.Concat(Enumerable.Repeat("— witness.example AAAA\n", 97));

        Assert.Equal(3, Receipt.Verify(text, Trusted).Signers.Count);
        Assert.Throws<InvalidDataException>(() => Receipt.Parse(text + "— witness.example AAAA\n"));
    }

    [Fact]
    public void Every_truncated_receipt_is_refused()
    {
        var text = Genuine.ToString();

        for (var length = 0; length < text.Length - 1; length++)
            Assert.Throws<InvalidDataException>(() => Receipt.Verify(text[..length], Trusted));
    }

    [Theory]
    [InlineData("")]
    [InlineData("\n\n")]
    [InlineData("\r\n")]
    public void A_receipt_verifies_with_any_line_ending_after_its_last_line(string end) =>
        Assert.Equal(Genuine.Index, Receipt.Verify(Genuine.ToString()[..^1] + end, Trusted).Entry.Index);

    /// <summary>
    /// The receipt has one signature more than it needs. A changed byte can turn that signature into one of an unknown
    /// key.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public void A_receipt_with_any_changed_text_byte_is_refused_or_proves_the_same()
    {
        var bytes = Make.Bytes(_ledger.ReceiptOf(Founded, 5, size: 7, signers: [0, 1, 2, 3]).ToString());

        var accepted = CountAccepted(bytes, [0x01, 0x20], Encoding.UTF8.GetString);

        Assert.InRange(accepted, 1, bytes.Length / 2);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void A_receipt_with_any_changed_leaf_body_or_certificate_byte_is_refused_or_proves_the_same()
    {
        var lines = _ledger.ReceiptOf(Founded.After(1), 5).ToString().Split('\n');
        var extra = Convert.FromBase64String(lines[1]["extra ".Length..]);

        var accepted = CountAccepted(extra, [1], changed =>
            string.Join('\n', [lines[0], $"extra {Convert.ToBase64String(changed)}", .. lines[2..]])
        );

        Assert.InRange(accepted, 0, 10); // the unused bits of base64 in JSON
    }

    [Fact]
    public void A_signature_is_DER_with_the_low_S_under_the_documented_key_id()
    {
        var order = BigInteger.Parse(
            "0ffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551",
            NumberStyles.HexNumber,
            CultureInfo.InvariantCulture
        );
        var (note, key) = (Genuine.Checkpoint.Note with { Signatures = [] }, TestMembers.Key("a/voting"));
        var fields = LedgerCheckpoint.FormatVerifierKey(Founded.Id, key.PublicKey).Split('+', 3);
        var keyInfo = Convert.FromBase64String(fields[2])[1..];
        using var verifier = ECDsa.Create();
        verifier.ImportSubjectPublicKeyInfo(keyInfo, out _);
        var signature = note.Sign(key);
        var s = new BigInteger(signature.AsSpan(32), isUnsigned: true, isBigEndian: true);
        var negated = (order - s).ToByteArray(isUnsigned: true, isBigEndian: true);

        var bytes = note.TryAdd(key.PublicKey, signature)!.Signatures[0].Bytes;
        var twin = note.TryAdd(key.PublicKey, [.. signature[..32], .. new byte[32 - negated.Length], .. negated])!;

        Assert.Equal(bytes, twin.Signatures[0].Bytes);
        var sequence = new AsnReader(bytes.AsMemory(4), AsnEncodingRules.DER).ReadSequence();
        sequence.ReadInteger();
        Assert.InRange(sequence.ReadInteger(), 1, order / 2);
        Assert.Equal(SHA256.HashData(keyInfo)[..4], bytes[..4]);
        Assert.Equal((note.Origin, Convert.ToHexStringLower(bytes[..4])), (fields[0], fields[1]));
        Assert.True(
            verifier.VerifyData(
                Make.Bytes(note.ToString()[..^1]),
                bytes[4..],
                HashAlgorithmName.SHA256,
                DSASignatureFormat.Rfc3279DerSequence
            )
        );
    }

    private static Receipt With(Receipt receipt, CertifiedCheckpoint checkpoint) =>
        new(receipt.Index, receipt.Leaf, receipt.Body, receipt.Path, checkpoint);

    private static void AssertRefused(string reason, Receipt receipt, ClusterInfo? trusted = null) =>
        Assert.Contains(
            reason,
            Assert.Throws<InvalidDataException>(() => Receipt.Verify(receipt.ToString(), trusted ?? Trusted)).Message,
            StringComparison.Ordinal
        );

    /// <summary>Changes each byte with each mask, and asserts that whatever is accepted proves the same.</summary>
    private static int CountAccepted(byte[] bytes, byte[] masks, Func<byte[], string> toText)
    {
        var (same, accepted) = (Prove(bytes), 0);
        foreach (var (at, mask) in Enumerable.Range(0, bytes.Length).SelectMany(at => masks.Select(mask => (at, mask))))
        {
            byte[] changed = [.. bytes];
            changed[at] ^= mask;
            var proven = "";
            if (Record.Exception(() => proven = Prove(changed)) is { } failure)
            {
                Assert.True(failure is InvalidDataException, $"byte {at}: {failure}");
                continue;
            }

            Assert.Equal(same, proven);
            accepted++;
        }

        return accepted;

        string Prove(byte[] receipt)
        {
            var verified = Receipt.Verify(toText(receipt), Trusted) with { Signers = [] };
            return $"{verified.Entry.Sequence} {verified}";
        }
    }
}
