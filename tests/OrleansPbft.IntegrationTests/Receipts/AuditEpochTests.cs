using OrleansPbft.ClientConsole.Ledger;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Receipts.Tests;

/// <summary>Which keys an audit trusts, and whom it blames, when the members' keys change.</summary>
public sealed class AuditEpochTests : IDisposable
{
    private static readonly ClusterFile Founded = TestMembers.Found();
    private static readonly ClusterInfo Trusted = new(Founded.Founding);
    private static readonly LedgerLeaf First = new(new(1), new(1), default, default);
    private static readonly LedgerLeaf Second = First with { Sequence = new(2) };

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-audit-");

    [Fact]
    public void A_member_is_not_blamed_for_a_key_that_faulty_members_have_invented()
    {
        var madeUp = Founded.With(Founded.End(TestMembers.NewVotingKey("c", "theirs"), signers: ["a", "b", "d"]));

        var fork = Auditor.DescribeFork(Sign(Founded, 1, First.Hash), Sign(madeUp, 1, Second.Hash), Trusted);

        Assert.EndsWith("These members have signed both: a, b.", fork, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Keys_that_were_retired_before_the_pinned_checkpoint_prove_no_later_entry()
    {
        var renewed = Founded.Then(TestMembers.NewVotingKey("a", "new")).Then(TestMembers.NewVotingKey("b", "newer"));
        var folder = await AuditFolder.OpenAsync(_folder.FullName, Trusted, TestContext.Current.CancellationToken);
        folder.Append([.. LedgerLeaf.BundlePrefix, .. First.Encode()]);
        folder.Save(Sign(renewed, 1, First.Hash));

        Assert.Equal(2, folder.Verify(ReceiptFrom(renewed)).Epoch);
        Assert.Throws<PbftRetiredKeysException>(() => folder.Verify(ReceiptFrom(Founded)));
        Assert.Equal(0, folder.Verify(ReceiptFrom(Founded), trustRetiredKeys: true).Epoch);
        folder.RequireNoOlderEpoch(ReceiptFrom(renewed).Checkpoint);
        Assert.Throws<InvalidDataException>(() => folder.RequireNoOlderEpoch(ReceiptFrom(renewed.UpTo(1)).Checkpoint));

        static Receipt ReceiptFrom(ClusterFile file) =>
            new(1, Second, default, [First.Hash], Sign(file, 2, MerkleLog.HashChildren(First.Hash, Second.Hash)));
    }

    public void Dispose() => _folder.Delete(recursive: true);

    /// <summary>Has a, b and c sign, with their keys of the file's last epoch.</summary>
    private static CertifiedCheckpoint Sign(ClusterFile file, long size, Digest root)
    {
        var note = new LedgerCheckpoint(LedgerCheckpoint.OriginOf(file.Id), size, root);
        foreach (var key in file.Current.Membership.Replicas.Take(3))
            note = note.TryAdd(key, note.Sign(TestMembers.PairOf(key)))!;
        return new(note, [.. file.Certificates]);
    }
}
