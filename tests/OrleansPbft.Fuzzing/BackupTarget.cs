using System.Text.Json;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Storage;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Fuzzing;

/// <summary>
/// A backup: its cluster file, its certificates and its pages. It is refused with an
/// <see cref="InvalidDataException"/>. An accepted state is complete, and its header has only one encoding.
/// </summary>
/// <remarks>
/// An input is the JSON of the head, the state's header and its pages, with separators between them. An input without
/// a separator is the file itself. One without a head goes straight to the reader of pages, which is much faster.
/// </remarks>
internal sealed class BackupTarget : ITarget
{
    private readonly string _path = Path.Combine(AppContext.BaseDirectory, $"{Environment.ProcessId}.backup");

    public AllocationLimit Limit => new(Fixed: 64 << 10, PerByte: 256);

    public IEnumerable<string> Tokens =>
        ["null", "null,", "[]", "{}", "\"\"", "\"a\":null,", "\\ud800", "\\u0000", "99999999999999999999"];

    private static ReadOnlySpan<byte> Separator => "\npart\n"u8;

    public IEnumerable<byte[]> Seeds()
    {
        var (one, state) = (Found(["a"]), StateOf(entries: 2));
        var listed = Found(["a"], isListed: true);
        var changes = Changes(
            (Setting.RoleAuthority, $"{Key("a/client").ClientId}"),
            (Setting.AddressOf("a"), "[2001:db8::1]:7000"),
            (Setting.RecoveredFrom, $"{one.Id}"),
            (Setting.RecoveredSequence, "128"),
            (Setting.RecoveredState, state.Digest.ToHex())
        );
        return
        [
            Seed(one, state),
            Seed(Found(), state),
            Seed(listed.Then(changes), listed.FinalState(changes), signers: []),
            Seed(file: null, state),
            Seed(file: null, StateOf(entries: 12)),
            Join(BackupFile.Encode(one, one.Current.Certify(state.Sequence, state.Header), state.ReadAll())),
        ];
    }

    public TestCase Prepare(byte[] input)
    {
        if (Repair.Split(input, Separator) is not [var head, var header, .. var pages])
            return Save(input);
        var chunks = RepairState(header, new(pages));
        if (head.Length == 0)
            return new(input.Length, () => Accepts(() => ReadEntries(chunks, header)));
        return Save([
            .. "OrleansPbft backup 2\n"u8,
            .. Frame(RepairHead(head, header)),
            .. chunks.SelectMany(static chunk => Frame([.. Encode(chunk.Id), .. chunk.Bytes.Span])),
            .. Frame([]),
        ]);
    }

    private TestCase Save(byte[] backup)
    {
        File.WriteAllBytes(_path, backup);
        return new(backup.Length, () => Accepts(Restore));
    }

    private void Restore()
    {
        using var backup = BackupFile.Open(_path);
        backup.CopyTo(new MemoryPageStorage()).Verify();
    }

    private static void ReadEntries(List<Chunk> chunks, byte[] header)
    {
        using var reader = new StateReader(chunks);
        Assert.True(header.AsSpan().SequenceEqual(reader.Header.Encode()), "The header has another encoding.");
        _ = reader.ReadEntries().Count();
    }

    private static bool Accepts(Action read)
    {
        try
        {
            read();
            return true;
        }
        catch (InvalidDataException)
        {
            return false;
        }
    }

    /// <summary>Gives each reference the digest of the page that comes next, and returns the chunks.</summary>
    private static List<Chunk> RepairState(byte[] header, Queue<byte[]> pages)
    {
        List<Chunk> chunks = [new(PageId.Header, header)];
        foreach (var root in StateHeader.TryRead(header, out var read) ? read.Roots : [])
        {
            if (header.AsSpan().IndexOf(Encode(root.Id)) is >= 0 and var at)
                Link(root.Id.Sequence, header.AsSpan(at + sizeof(long)));
        }

        return [.. chunks, .. pages.Select(static page => new Chunk(PageId.Header, page))];

        void Link(SequenceNumber sequence, Span<byte> digest)
        {
            if (!pages.TryDequeue(out var page))
                return;
            var place = chunks.Count;
            foreach (var child in ReferencesIn(page))
                Link(new(child.Version), child.Value.Writable());
            if (Repair.IsWanted(digest))
                Digest.Of(page).CopyTo(digest);
            chunks.Insert(place, new(new(sequence, new(digest[..Digest.Bytes])), page));
        }
    }

    private static IEnumerable<PageEntry> ReferencesIn(byte[] page)
    {
        for (var at = 1; page is [> 0, ..] && page.Length - at >= PageEntry.HeadBytes; )
        {
            var (key, value) = PageEntry.LengthsOf(page.AsSpan(at));
            if (value != Page.ReferenceBytes || key + value > page.Length - at - PageEntry.HeadBytes)
                yield break;
            var entry = PageEntry.Read(page.AsMemory(at));
            at += entry.EncodedBytes;
            yield return entry;
        }
    }

    /// <summary>Lets the members sign the head, up to its first malformed part. The decoder must refuse that.</summary>
    private static byte[] RepairHead(byte[] json, byte[] header)
    {
        if (Parse(json) is not { } head)
            return json;
        head = head with { State = head.State with { Header = header } };
        _ = Accepts(() =>
        {
            var epoch = new ClusterConfiguration(head.Cluster.Founding);
            head = head with { Cluster = head.Cluster with { Id = $"{epoch.Membership.Id}" } };
            Sign(head.Cluster.Signatures, epoch, one => SigningInput.Founding(epoch).Sign(PairOf(one.AdminKey)));
            foreach (var end in head.Cluster.Epochs.TakeWhile(static one => one is not null))
            {
                Certify(end.State, epoch); // in case the changes are malformed
                var next = epoch.Next(end.Changes);
                if (end.State.Header.Length >= Digest.Bytes && Repair.IsWanted(end.State.Header.AsSpan(^Digest.Bytes)))
                    next.Digest.CopyTo(end.State.Header.AsSpan(^Digest.Bytes));
                Certify(end.State, epoch);
                epoch = next;
            }

            Certify(head.State, epoch);
        });
        return JsonSerializer.SerializeToUtf8Bytes(head, BackupJson.Default.BackupHead);
    }

    private static BackupHead? Parse(byte[] json)
    {
        try
        {
            return JsonSerializer.Deserialize(json, BackupJson.Default.BackupHead);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static void Certify(CertifiedState state, ClusterConfiguration epoch) =>
        Sign(state.Signatures, epoch, one =>
            SigningInput
                .Checkpoint(epoch.Membership.Id, epoch.ReplicaOf(one.Name)!.Value, state.Read().Id)
                .Sign(PairOf(one.VotingKey))
        );

    private static void Sign(Dictionary<string, byte[]> all, ClusterConfiguration epoch, Func<Member, byte[]> sign)
    {
        foreach (var member in epoch.Members)
        {
            if (all.GetValueOrDefault(member.Name) is { Length: EnvelopeEncoding.SignatureBytes } old)
                all[member.Name] = Repair.IsWanted(old) ? sign(member) : old;
        }
    }

    private static byte[] Seed(ClusterFile? file, StateSnapshot state, string[]? signers = null)
    {
        var head = file is null
            ? []
            : JsonSerializer.SerializeToUtf8Bytes(
                new(file.ToContent(), file.Current.Certify(state.Sequence, state.Header, signers) with { Header = [] }),
                BackupJson.Default.BackupHead
            );
        return [.. head, .. state.ReadAll().SelectMany(static chunk => (byte[])[.. Separator, .. chunk.Bytes.Span])];
    }

    /// <summary>Makes a state with leaves so small that a few entries need several of them.</summary>
    private static StateSnapshot StateOf(int entries)
    {
        var (pages, content, sequence) = (
            new PageStore(new MemoryPageStorage()),
            new StateTree(),
            new SequenceNumber(128)
        );
        for (byte key = 0; key < entries; key++)
            content.Set([key], [key]);
        var tree = new StateTree(pages).Commit(content.Fork(), new(pages, 64), sequence);
        tree.Save();
        StateHeader header = new(new(7), [.. Enumerable.Range(0, 3).Select(i => StateHeader.Tree.Of($"S/{i}", tree))]);
        return new(sequence, header.ComputeDigest(Digest.Zero, sequence), header, pages.Storage);
    }

    private static byte[] Encode(PageId id)
    {
        var bytes = new byte[PageId.EncodedBytes];
        id.CopyTo(bytes);
        return bytes;
    }

    private static byte[] Frame(byte[] content) => [.. BitConverter.GetBytes(content.Length), .. content];

    private static byte[] Join(IEnumerable<ReadOnlyMemory<byte>> pieces) =>
        [.. pieces.SelectMany(static piece => piece.ToArray())];
}
