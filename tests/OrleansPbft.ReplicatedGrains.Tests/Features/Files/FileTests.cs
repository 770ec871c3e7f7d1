using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class FileTests
{
    private const int Chunk = FileOperation.PlainBytes;

    private readonly ReplicatedGrainTester _tester = new(typeof(Binder));

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private IBinder Binder => _tester.GetGrain<IBinder>("a");

    /// <summary>The vectors go_GCM256_IV256_64 and java_lastSegEmpty of FLOE's specification.</summary>
    [Theory]
    [InlineData(
        64,
        "b7f54726b914b689881ab315b032a633b452c1c59a43f430c1cc00a39d1a5eb4773dbc6b5f26255e0d3714694c9c9ffbfa8adb998aecbb0601a4cade83764b8b13ccaa",
        "00000000004000000020b57c157a4855bdb2500cf55af49648e0fea0bfbac93407bc6b4fca9c471b018f869339a3eccec33fe43c2e124caadbf083e53390f9b2f1cd5d612cd50f2592affffffffff10bc888c8e6f0c6308feb9143a161347a94ac632e2381acb5f2fca4b554bc0a2eb47bfea26edda9ec26298b797ebda8571cb28e1d9ccb59687c2e78ffffffff829f847d58257efdd08766aebb6ada17795c39605acbc683928f2e7e822916147be7af0aa19f1d7e32b3d9038ee437dc566cf8980df2b85e9037a19d000000236ddde6266ddd8519ccb76228f4929eca37ca5c2df92a1b2004d615f191ad7d"
    )]
    [InlineData(
        40,
        "b83fb512012054a0195ff30074ebd4a8",
        "00000000002800000020e4fd1738289ec2a831a32ff254bc176033f565de7f15928355b3a8bb4694a67b3e5dbb9e3bb6608743b2451f6fd129a31d83b455a67eaf11be3b882dd8d3b10fffffffff1fdfeebb9f3d2c4af5f556e481d8c73c8ad1286a4a2cf73580f5eef7cd20922b5c430ddbffffffff777bc2da2eb1d497f77657cc4eb211fa9c5280b1f0cab8d6c9c34a81c37140079c3d5cb1000000201832f5ffdd0e8529483ee8032c2fcd25779ddf459dcdd57fb3ba8d80"
    )]
    public void The_stream_decrypts_the_published_vectors(int segmentBytes, string plaintext, string ciphertext)
    {
        var bytes = Convert.FromHexString(ciphertext);
        using var stream = new Floe(new byte[32], bytes[..74], segmentBytes, [.. "This is AAD"u8]);

        var decrypted = bytes[74..]
            .Chunk(segmentBytes)
            .SelectMany(segment =>
            {
                var plain = new byte[segment.Length - Floe.Overhead];
                stream.Decrypt(segment, plain);
                return plain;
            });

        Assert.Equal(plaintext, Convert.ToHexStringLower([.. decrypted]));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(Chunk - 1)]
    [InlineData(Chunk)]
    [InlineData(2 * Chunk)]
    [InlineData((4 * Chunk) + 1)]
    public async Task Each_reader_downloads_what_was_uploaded(int length)
    {
        using SealingKey alpha = _tester.CreateSealingKey("alpha"),
            beta = _tester.CreateSealingKey("beta");
        var (ada, content, progress) = (_tester.EnrollSigningUser("ada@alpha"), Content(length), new Reports());
        var binder = ada.GetGrain<IBinder>("a");

        var upload = await ada.CreateUploadAsync(binder, ["beta", "alpha"], Cancelled);
        var file = await upload.SendAsync(ada, new MemoryStream(content), progress, Cancelled);

        Assert.Equal(["alpha", "beta"], await binder.Attach(file));
        Assert.Equal([FileReference.Parse($"{file}")], await binder.List());
        Assert.Equal((length, length, 1 + (length / (2 * Chunk))), (file.Length, progress[^1], progress.Count));
        Assert.Equal(content, await DownloadAsync(file, ada, alpha));
        Assert.Equal(content, await DownloadAsync(file, _tester, beta));
    }

    [Fact]
    public async Task Others_get_a_clear_error()
    {
        using SealingKey alpha = _tester.CreateSealingKey("alpha"),
            gamma = _tester.CreateSealingKey("gamma");
        var ada = _tester.EnrollSigningUser("ada@alpha");
        var upload = await ada.CreateUploadAsync(Binder, ["alpha"], Cancelled);
        var file = await upload.SendAsync(ada, new MemoryStream(Content(10)), null, Cancelled);

        await Assert.ThrowsAsync<PbftSealingException>(() => DownloadAsync(file, key: gamma));
        await FailsAsync<PbftSealingException>("sealed for alpha", () => DownloadAsync(file));
        await FailsAsync<PbftSealingException>("delta", () => ada.CreateUploadAsync(Binder, ["delta"], Cancelled));
        await FailsAsync<PbftOperationException>("its uploader", () => Binder.Attach(file));
        await FailsAsync<PbftOperationException>("uploaded for Binder/a", () =>
            ada.GetGrain<IBinder>("b").Attach(file)
        );
        await FailsAsync<PbftOperationException>("has not sealed it", () => SendAsync(upload, Content(10)));
        await ada.GetGrain<IBinder>("a").Attach(file);
        await ada.GetGrain<IBinder>("a").Attach(file);
        await FailsAsync<PbftOperationException>("its uploader", () => Binder.Attach(file));
        await FailsAsync<PbftOperationException>("does not match", () => Binder.Detach(new(file.Id, 1, file.Digest)));
        await FailsAsync<PbftOperationException>("uploaded for Binder/a", () =>
            _tester.GetGrain<IBinder>("b").Detach(file)
        );
    }

    [Fact]
    public async Task An_interrupted_upload_sends_only_the_rest()
    {
        var (upload, content, wire) = (_tester.CreatePublicUpload(Binder), Content((6 * Chunk) + 5), new Wire(_tester));
        wire.FailsAt = 3;
        await Assert.ThrowsAsync<IOException>(() => SendAsync(upload, content, wire));

        var again = new Wire(_tester);
        var file = await SendAsync(FileUpload.Import(upload.Export()), content, again);

        Assert.Equal(3, again.Sent.Count); // the header, and two of the four writes
        Assert.Equal(file, await SendAsync(upload, content));
        Assert.Empty(await Binder.Attach(file));
        Assert.Equal(content, await DownloadAsync(file));
        Assert.Throws<FormatException>(() => FileUpload.Import(upload.Export()[4..]));
    }

    [Theory]
    [InlineData(5 * Chunk, 7)]
    [InlineData(5 * Chunk, (4 * Chunk) - 1)]
    [InlineData(Chunk, -1)]
    [InlineData(3 * Chunk, -1)]
    public async Task A_changed_file_does_not_continue(int length, int changed)
    {
        var (upload, content) = (_tester.CreatePublicUpload(Binder), Content(5 * Chunk));
        await Assert.ThrowsAsync<IOException>(() => SendAsync(upload, content, new Wire(_tester) { FailsAt = 3 }));
        var before = _tester.Export().Split('\n').Where(static line => line.Contains("~file-chunk/")).ToArray();
        if (changed >= 0)
            content[changed]++;

        await FailsAsync<InvalidDataException>("differs", () => SendAsync(upload, content[..length]));

        Assert.Equal(before, _tester.Export().Split('\n').Where(static line => line.Contains("~file-chunk/")));
    }

    [Fact]
    public async Task A_chunk_that_was_lost_and_has_changed_gets_another_nonce()
    {
        var (upload, content) = (_tester.CreatePublicUpload(Binder), Content(100));
        Wire lost = new(_tester) { FailsAt = 1 },
            again = new(_tester);
        await Assert.ThrowsAsync<IOException>(() => SendAsync(upload, content, lost));
        content[^1]++;

        var file = await SendAsync(upload, content, again);

        Assert.NotEqual(lost.Sent[1].Chunks[4..16].ToArray(), again.Sent[1].Chunks[4..16].ToArray());
        Assert.Equal(content, await DownloadAsync(file));
    }

    [Fact]
    public async Task A_cut_or_changed_file_is_an_error()
    {
        var (upload, content) = (_tester.CreatePublicUpload(Binder), Content((2 * Chunk) + 9));
        var file = await SendAsync(upload, content);

        // Everybody has the key of a public file, so a relay can encrypt other content under the same header.
        var forger = new ReplicatedGrainTester(typeof(Binder));
        await SendAsync(upload, [.. content[..^1], (byte)~content[^1]], forger);
        Func<FileOperation, Task<byte[]>>[] lies =
        [
            read => ReadAsync(forger, read),
            async read => (await ReadAsync(_tester, read))[..^(read.Index / 3)],
            async read => [.. (await ReadAsync(_tester, read)).Select((value, i) => (byte)(value ^ (i == 50 ? 1 : 0)))],
            read => ReadAsync(_tester, FileOperation.Read(default, read.Id, read.Index == 1 ? 2 : read.Index)),
            read => ReadAsync(_tester, FileOperation.Read(default, read.Id, read.Index == 2 ? 3 : read.Index)),
            static _ => Task.FromResult<byte[]>([]),
        ];
        foreach (var lie in lies)
            await FailsAsync<InvalidDataException>("cut or changed", () =>
                DownloadAsync(file, new Wire(_tester) { Lie = lie })
            );

        FileReference shorter = new(file.Id, Chunk, file.Digest);
        await FailsAsync<InvalidDataException>("cut or changed", () => DownloadAsync(shorter));
        await FailsAsync<PbftOperationException>("does not match", () => Binder.Attach(shorter));

        static async Task<byte[]> ReadAsync(IPbftClient from, FileOperation read) =>
            (await read.SubmitAsync(from, Cancelled)).ToArray();
    }

    [Fact]
    public async Task A_file_expires_unless_its_grain_accepts_it_and_is_deleted_by_that_grain()
    {
        var (kept, closed, forgotten) = (await UploadAsync(Chunk), await UploadAsync(1), await UploadAsync(Chunk));
        await Binder.Attach(kept);
        await Binder.Attach(closed);
        _tester.Time += TimeSpan.FromHours(23);
        _tester.RunScheduledWork();
        await DownloadAsync(forgotten);

        _tester.Time += TimeSpan.FromHours(1);
        _tester.RunScheduledWork();

        await FailsAsync<PbftOperationException>("within a day", () => Binder.Attach(forgotten));
        await DownloadAsync(kept);
        Assert.True(await Binder.Detach(kept));
        Assert.False(await Binder.Detach(kept));
        await FailsAsync<PbftOperationException>("was deleted", () => DownloadAsync(kept));
        await DownloadAsync(closed);
        await Binder.Close();
        _tester.RunScheduledWork();
        Assert.DoesNotContain("~file", _tester.Export(), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_deleted_grain_releases_a_thousand_files()
    {
        for (var i = 0; i < 1000; i++)
            await Binder.Attach(await UploadAsync(1));

        await Binder.Close();

        Assert.Empty(_tester.Values.Keys(FileStore.Prefix));
    }

    [Fact]
    public async Task The_removal_of_a_type_deletes_its_files()
    {
        await Binder.Attach(await UploadAsync(10));
        var next = new ReplicatedGrainTester(typeof(CounterGrain));

        next.Import(_tester.Export(), "*");
        next.RunScheduledWork();

        Assert.DoesNotContain("~file", next.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_import_carries_files_and_refuses_a_damaged_one()
    {
        var (kept, waiting) = (await UploadAsync(Chunk + 1), await UploadAsync(2));
        await Binder.Attach(kept);
        var (lines, next) = (_tester.ExportRows(), new ReplicatedGrainTester(typeof(Binder)));

        next.Import(Import(lines));

        Assert.Equal(Content(Chunk + 1), await DownloadAsync(kept, next));
        await next.GetGrain<IBinder>("a").Attach(waiting);
        await next.GetGrain<IBinder>("a").Close();
        next.RunScheduledWork();
        Assert.DoesNotContain("~file", next.Export(), StringComparison.Ordinal);
        var cut = string.Join('\n', lines.Split('\n').Where(line => !line.Contains($"{kept.Id}/0002")));
        Assert.Contains(
            "missing",
            Assert.Throws<InvalidDataException>(() => Import(cut)).Message,
            StringComparison.Ordinal
        );

        static string Import(string export)
        {
            var path = Path.GetTempFileName();
            try
            {
                File.WriteAllText(path, export);
                return ImportTests.Export(ImportTests.ImportFile(path, [typeof(Binder)]));
            }
            finally
            {
                File.Delete(path);
            }
        }
    }

    [Fact]
    public async Task What_the_replicas_would_not_store_is_refused_first()
    {
        var wire = new Wire(_tester);
        using var large = File.Create(Path.GetTempFileName(), 1, FileOptions.DeleteOnClose);
        large.SetLength(FileReference.MaxLength + 1);
        await FailsAsync<ArgumentException>("256 MiB", () =>
            _tester.CreatePublicUpload(Binder).SendAsync(wire, large, null, Cancelled)
        );
        Assert.Empty(wire.Sent);

        await FailsAsync<PbftOperationException>("no grain", () => SendAsync(FileUpload.CreatePublic("Other/a"), []));
        var guarded = new ReplicatedGrainTester(typeof(Strongroom));
        await FailsAsync<PbftOperationException>("has no name", () =>
            SendAsync(FileUpload.CreatePublic("Strongroom/a"), [], guarded)
        );
        _tester.FormatVersion = 2;
        await FailsAsync<PbftOperationException>("FormatVersion 3", () => UploadAsync(1));
    }

    [Fact]
    public async Task The_replicas_refuse_malformed_operations_and_a_file_past_the_limit()
    {
        var wire = new Wire(_tester) { FailsAt = 1 };
        await Assert.ThrowsAsync<IOException>(() =>
            SendAsync(_tester.CreatePublicUpload(Binder), Content(2 * Chunk), wire)
        );
        var (begin, write) = (wire.Sent[0], wire.Sent[1]);

        await RefusesAsync("too short", write with { Body = write.Body[..40] });
        await RefusesAsync("malformed", write with { Body = write.Body[..32] });
        await RefusesAsync("may not relay", write with { Sender = new(5) });
        await RefusesAsync("match its id", begin with { Id = new('0', 32) });
        await RefusesAsync("no file", write with { Id = new('0', 32) });
        _tester.Import(_tester.Export().Replace("\"chunks\":1,\"length\":0", "\"chunks\":2185,\"length\":268300032"));
        await RefusesAsync("256 MiB", write);
        _tester.Client = new(5);
        await RefusesAsync("Another key", write with { Sender = new(5) });

        Task RefusesAsync(string reason, FileOperation operation) =>
            FailsAsync<PbftOperationException>(reason, () => operation.SubmitAsync(_tester, Cancelled));
    }

    [Fact]
    public async Task A_file_counts_against_its_members_share_and_stays_out_of_ledger_and_outcomes()
    {
        QuotaMembers members = new(["a", "b"], [new(new(10), "a"), new(new(11), "b")]);
        ProtocolOptions options = new()
        {
            Cluster = new(4),
            LedgerMiB = 1,
            MaxMemberMiB = 5,
        };
        var grains = new ExecutedGrains(replicas: 3, options, new ServiceCollection(), members, [typeof(Binder)]);
        Executor a = new(grains, new(10)),
            b = new(grains, new(11));
        var file = await SendAsync(a.CreatePublicUpload(Binder), Content(36 * Chunk), a);
        Assert.InRange(a.MostOutcomeBytes, 1, 1024);
        Assert.Equal(Content(36 * Chunk), await DownloadAsync(file, b)); // with ordered reads
        Assert.Equal(0, grains.Ledger.Range.Count);
        Assert.InRange(grains.State.Quota!.Growth["a"], 36 * Chunk, 37 * Chunk);

        var next = a.CreatePublicUpload(Binder);
        await FailsAsync<PbftOperationException>("share of a", () => SendAsync(next, Content(5 * Chunk), a));
        await SendAsync(b.CreatePublicUpload(Binder), Content(5 * Chunk), b);
        await a.GetGrain<IBinder>("a").Attach(file);
        await b.GetGrain<IBinder>("a").Detach(file);
        Assert.True(grains.RunScheduled() > 1);

        Assert.InRange(grains.State.Quota!.Growth["b"], 5 * Chunk - 1024, 6 * Chunk);
        Assert.Equal(5 * Chunk, (await SendAsync(next, Content(5 * Chunk), a)).Length);
        Assert.InRange(grains.State.Quota!.Growth["a"], 5 * Chunk, 6 * Chunk);
    }

    internal static byte[] Content(int length)
    {
        var bytes = new byte[length];
        new Random(length).NextBytes(bytes);
        return bytes;
    }

    private static async Task FailsAsync<T>(string reason, Func<Task> action)
        where T : Exception =>
        Assert.Contains(reason, (await Assert.ThrowsAsync<T>(action)).Message, StringComparison.Ordinal);

    private Task<FileReference> UploadAsync(int length) =>
        SendAsync(_tester.CreatePublicUpload(Binder), Content(length));

    private Task<FileReference> SendAsync(FileUpload upload, byte[] content, IPbftClient? client = null) =>
        upload.SendAsync(client ?? _tester, new MemoryStream(content), null, Cancelled);

    private async Task<byte[]> DownloadAsync(FileReference file, IPbftClient? client = null, SealingKey? key = null)
    {
        using var content = new MemoryStream();
        await (client ?? _tester).DownloadFileAsync(file, content, key, null, Cancelled);
        return content.ToArray();
    }

    private sealed class Reports : List<long>, IProgress<long>
    {
        public void Report(long value) => Add(value);
    }

    private abstract class FakeClient(ClientId id) : IPbftClient
    {
        public ClientId Id => id;

        public IPbftClient Signer => this;

        public IPbftClient For(string service) => this;

        public async Task<BundleAnswer> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => new([await AnswerAsync(operations.Single().ToArray())], default, default, default);

        public Task<BundleAnswer> QueryAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => SubmitAsync(operations, cancellationToken);

        public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        protected abstract Task<OperationResult> AnswerAsync(byte[] operation);
    }

    /// <summary>Records the operations on their way to a tester, loses one, or changes the answers.</summary>
    private sealed class Wire(IPbftClient tester) : FakeClient(tester.Id)
    {
        public List<FileOperation> Sent { get; } = [];

        public int FailsAt { get; set; } = -1;

        public Func<FileOperation, Task<byte[]>>? Lie { get; init; }

        protected override async Task<OperationResult> AnswerAsync(byte[] operation)
        {
            Sent.Add(FileOperation.Decode(operation));
            return Sent.Count - 1 == FailsAt ? throw new IOException()
                : Lie is not null ? new(ExecutionStatus.Done, await Lie(Sent[^1]))
                : (await tester.SubmitAsync([operation], Cancelled)).Results[0];
        }
    }

    private sealed class Executor(ExecutedGrains grains, ClientId id) : FakeClient(id)
    {
        public int MostOutcomeBytes { get; private set; }

        protected override Task<OperationResult> AnswerAsync(byte[] operation)
        {
            var result = grains.Submit(Id, operation)[0];
            MostOutcomeBytes = Math.Max(MostOutcomeBytes, grains.OutcomeBytes);
            return Task.FromResult(result);
        }
    }

    public interface IStrongroom : IReplicatedGrain, IGrainWithStringKey
    {
        Task Open();
    }

    [Authorize(Roles = "clerk")]
    public sealed class Strongroom : ReplicatedGrain, IStrongroom
    {
        public Task Open() => Task.CompletedTask;
    }
}
