using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Runs the code of the section on files in docs/guides/secrets.md.</summary>
public sealed class FileGuideTests
{
    public interface IDispute : IReplicatedGrain, IGrainWithStringKey
    {
        Task Attach(FileReference file);

        Task<FileReference?> Evidence();
    }

    [Fact]
    public async Task A_dispute_keeps_a_file_for_its_two_parties()
    {
        var client = new ReplicatedGrainTester(typeof(Dispute));
        using SealingKey seller = client.CreateSealingKey("seller"),
            buyer = client.CreateSealingKey("buyer");
        using MemoryStream pdf = new([1, 2, 3]),
            copy = new();
        var dispute = client.GetGrain<IDispute>("17");

#pragma warning disable xUnit1051 // as in the guide
        var upload = await client.CreateUploadAsync(dispute, ["seller", "buyer"]);
        FileReference file = await upload.SendAsync(client, pdf);
        await dispute.Attach(file);

        await client.DownloadFileAsync((await dispute.Evidence())!, copy, buyer);
        var open = await client.CreatePublicUpload(dispute).SendAsync(client, Stream.Null);
#pragma warning restore xUnit1051
        Assert.Equal([1, 2, 3], copy.ToArray());
        await Assert.ThrowsAsync<ArgumentException>(() => dispute.Attach(open));
    }

    public sealed class Dispute : ReplicatedGrain, IDispute
    {
        private FileReference? _evidence;

        public async Task Attach(FileReference file) =>
            _evidence = AcceptFile(file) is ["buyer", "seller"] ? file : throw new ArgumentException("Wrong readers.");

        public Task<FileReference?> Evidence() => Task.FromResult(_evidence);
    }
}
