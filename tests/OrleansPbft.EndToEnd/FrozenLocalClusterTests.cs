using System.Formats.Tar;
using System.IO.Compression;
using System.Security.Cryptography;
using OrleansPbft.Security;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// A silo can start from the local-cluster directory of each earlier release (tests/README.md#frozen-files).
/// </summary>
/// <remarks>
/// The replicas' keys of the first set are derived from their numbers, so its archive lacks them. If a test fails, fix
/// the product and never change the archive.
/// </remarks>
public sealed class FrozenLocalClusterTests : IDisposable
{
    private const int Replicas = 4;

    private readonly string _data = Directory.CreateTempSubdirectory("orleanspbft-frozen-").FullName;

    public static IEnumerable<TheoryDataRow<string>> Releases => RowsOf(Repository.FrozenUnderTest);

    public static IEnumerable<TheoryDataRow<string>> Harbours => RowsOf(Repository.HarboursUnderTest);

    private string Keys => Path.Combine(_data, "keys");

    public void Dispose() => Directory.Delete(_data, recursive: true);

    [Theory, MemberData(nameof(Releases))]
    public async Task A_killed_cluster_recovers_its_saved_state_and_the_later_calls(string release)
    {
        var path = Path.Combine(release, "local.tar.gz");
        if (release == Repository.Freezing)
            await RecordAsync(path);
        FrozenFiles.Unpack(path, _data);
        WriteKeys();

        Assert.Equal("3"u8.ToArray(), await StartAndIncrementAsync(savesState: false));
    }

    /// <summary>The application in tests/support/harbour says what its data must be. The archive has its throwaway keys.</summary>
    [Theory, MemberData(nameof(Harbours))]
    public async Task A_killed_harbour_has_all_its_data_and_completes_its_waiting_work(string release)
    {
        FrozenFiles.Unpack(Path.Combine(release, "local.tar.gz"), _data);
        var callers = Path.Combine(_data, "callers");
        using var authority = KeyFile.Load(Path.Combine(callers, "authority.pem"));
        await using var silo = await SiloProcess.StartAsync(
            [
                $"--Pbft:JournalDirectory={Path.Combine(_data, "data")}",
                "--Pbft:Service=Grains,KeyValueStore",
                "--Pbft:LedgerMiB=16",
                "--Pbft:CheckpointInterval=8",
                $"--Pbft:RoleAuthority=domain=port keys={authority.ClientId} roles=clerk",
            ],
            [],
            "Harbour"
        );

        await using var check = ProgramProcess.Start(
            "Harbour",
            ["verify", $"--Files={callers}", $"--Endpoints={silo.Address}"]
        );

        Assert.True(await check.ExitAsync() == 0, check.Errors + silo.Process.Output);
        Assert.Contains("The step verify has passed.", check.Output, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_directory_of_rc3_is_refused_with_its_version_and_stays_untouched()
    {
        FrozenFiles.Unpack(Path.Combine(Repository.FrozenRc3, "local.tar.gz"), _data);
        WriteKeys();
        var before = FrozenFiles.Fingerprint(_data);

        await ProgramProcess
            .Start("Silo", [$"--Pbft:JournalDirectory={_data}", "--Urls=http://127.0.0.1:0"])
            .AssertRefusesAsync(1, "pbft docs compatibility data-of-release-candidates");

        Assert.Equal(before, FrozenFiles.Fingerprint(_data));
    }

    /// <summary>Each row starts a silo, and CI has a budget of those. Its other silos have the formats of 2.0.0.</summary>
    private static IEnumerable<TheoryDataRow<string>> RowsOf(IEnumerable<string> releases) =>
        from release in releases
        select new TheoryDataRow<string>(release).NightlyUnless(Path.GetFileName(release) != "2.0.0");

    private async Task RecordAsync(string path)
    {
        WriteKeys();
        for (var replica = 0; replica < Replicas; replica++)
            new BootstrapMarker(ConfigFolder.JournalOf(_data, replica)).Create();
        await StartAndIncrementAsync(savesState: true);
        await StartAndIncrementAsync(savesState: false);
        string[] unneeded = ["replica-*.pem", "LOG*", "OPTIONS*", "owner", "*.new"];
        foreach (var file in unneeded.SelectMany(name => Directory.GetFiles(_data, name, SearchOption.AllDirectories)))
            File.Delete(file);
        await using var archive = new GZipStream(File.Create(path), CompressionLevel.SmallestSize);
        await TarFile.CreateFromDirectoryAsync(_data, archive, includeBaseDirectory: false);
    }

    private void WriteKeys()
    {
        Directory.CreateDirectory(Keys);
        for (var replica = 0; replica < Replicas; replica++)
        {
            using var key = KeyPair.FromSecret(SHA256.HashData([(byte)replica]));
            KeyFile.Save(Path.Combine(Keys, $"replica-{replica}.pem"), key);
        }
    }

    private async Task<byte[]> StartAndIncrementAsync(bool savesState)
    {
        await using var silo = await SiloProcess.StartAsync($"--Pbft:JournalDirectory={_data}");
        await using var client = await PbftClient.ConnectAsync(
            new() { Endpoints = [new($"{silo.Address}")], RequestTimeout = SafetyNet.Limit }
        );
        var answer = await new KeyValueClient(client).IncrementAsync("starts");
        if (savesState)
        {
            // A state is saved at the first checkpoint after 4 MiB of records.
            for (var i = 0; i < 160; i++)
                await new KeyValueClient(client).PutAsync("filler", new byte[40 << 10]);
            silo.Process.Signal(ProgramProcess.Terminate);
            await silo.Process.ExitAsync();
        }

        return answer.Result.Value.ToArray();
    }
}
