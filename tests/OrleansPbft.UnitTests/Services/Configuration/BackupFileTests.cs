using OrleansPbft.Core;
using OrleansPbft.Storage;
using OrleansPbft.Tests;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Services.Tests.Configuration;

/// <summary>A backup gives the state that a quorum has signed, or is refused.</summary>
public sealed class BackupFileTests : IDisposable
{
    private static readonly ClusterFile Founded = Found();
    private static readonly StateSnapshot State = StateOf(1);

    private readonly string _path = Path.GetTempFileName();

    public void Dispose() => File.Delete(_path);

    [Fact]
    public void A_backup_round_trips()
    {
        File.WriteAllBytes(_path, Encode(Founded.After(1), State));

        using var backup = BackupFile.Open(_path);

        Assert.Equal((Founded.Id, 1), (backup.Cluster.Id, backup.Cluster.Current.Epoch));
        Assert.Equal(["a", "b", "c"], backup.Signers);
        Assert.Equal(new(State.Sequence, State.Digest), backup.Id);
        Assert.Equal(State.OpenTables()[1].Root, backup.CopyTo(new MemoryStateStorage()).OpenTables()[1].Root);
    }

    [Fact]
    public void A_state_that_no_quorum_of_its_epoch_has_signed_is_refused()
    {
        var other = StateOf(2).ReadAll().ToArray();
        var signed = Founded.Current.Certify(State.Sequence, State.Header);

        AssertRefused("0 members of epoch 0", Encode(Founded, State, []));
        AssertRefused("2 members of epoch 0", Encode(Founded, State, ["a", "d"]));
        AssertRefused("not that of a member", Join(BackupFile.Encode(Founded.After(1), signed, State.ReadAll())));
        AssertRefused("not the one that was signed", Join(BackupFile.Encode(Founded, signed, other)));
        AssertRefused(
            "does not have its digest",
            Join(BackupFile.Encode(Founded, signed, [State.ReadAll().First(), .. other[1..]]))
        );
        AssertRefused("not signed by", Encode(ClusterFile.Of(Founded.Founding), State));
    }

    [Fact]
    public void Only_the_start_of_the_epoch_needs_no_signatures()
    {
        var changes = NewVotingKey("d", "d/2");
        var (file, start) = (Founded.Then(changes), Founded.FinalState(changes));

        Assert.Equal(file.Start.Digest, Read(Encode(file, start, [])).Digest);
        AssertRefused("0 members of epoch 1", Encode(file, Founded.FinalState(NewVotingKey("d", "d/3")), []));
        AssertRefused("0 members of epoch 2", Encode(file.After(1), start, []));
    }

    [Fact]
    public void A_recovered_state_opens_only_when_an_uncertified_state_is_expected()
    {
        BackupFile.Save(_path, ClusterFile.Of(Founded.Founding), State);

        Assert.Throws<InvalidDataException>(() => BackupFile.Open(_path));
        using var backup = BackupFile.Open(_path, isCertified: false);
        Assert.Equal(State.Digest, backup.CopyTo(new MemoryStateStorage()).Digest);
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_backup_that_is_cut_or_extended_is_refused()
    {
        var bytes = Encode(Found(["a"]), State);

        foreach (var length in PlacesIn(bytes))
            Assert.Throws<InvalidDataException>(() => Read(bytes[..length]));
        AssertRefused("is truncated", bytes[..^4]);
        AssertRefused("has trailing bytes", [.. bytes, 0]);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void No_flipped_bit_yields_a_different_state()
    {
        var bytes = Encode(Found(["a"]), State);

        foreach (var at in PlacesIn(bytes))
        {
            byte[] flipped = [.. bytes];
            flipped[at] ^= (byte)(1 << (at % 8));
            var failure = Record.Exception(() => Assert.Equal(State.Header.Encode(), Read(flipped).Header.Encode()));
            Assert.True(failure is null or InvalidDataException, $"At {at}: {failure}");
        }
    }

    /// <summary>
    /// The offsets to test: all bytes of the chunks, and a sample of the header, whose cluster file has its own tests.
    /// </summary>
    private static IEnumerable<int> PlacesIn(byte[] bytes)
    {
        var chunks = bytes.AsSpan().IndexOf("}}}"u8);
        return PropertyCheck.Cases(Enumerable.Range(0, bytes.Length).Where(at => at > chunks || at % 11 == 0));
    }

    private static StateSnapshot StateOf(byte value)
    {
        var table = new StateTable();
        for (byte key = 0; key < 10; key++)
            table.Set([key], [value]);
        return StateWith("S/1", table, new(4096), new(7));
    }

    private static byte[] Encode(ClusterFile file, StateSnapshot state, string[]? signers = null) =>
        Join(BackupFile.Encode(file, file.Current.Certify(state.Sequence, state.Header, signers), state.ReadAll()));

    private static byte[] Join(IEnumerable<ReadOnlyMemory<byte>> pieces) =>
        [.. pieces.SelectMany(static piece => piece.ToArray())];

    private StateSnapshot Read(byte[] bytes)
    {
        File.WriteAllBytes(_path, bytes);
        using var backup = BackupFile.Open(_path);
        return backup.CopyTo(new MemoryStateStorage());
    }

    private void AssertRefused(string reason, byte[] bytes) =>
        Assert.Contains(
            reason,
            Assert.Throws<InvalidDataException>(() => Read(bytes)).Message,
            StringComparison.Ordinal
        );
}
