using System.IO.Compression;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using OrleansPbft.ClientConsole;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Receipts.Tests;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>Restores the backups of local clusters up to the point where the replicas would run.</summary>
public sealed class LocalRestoreTests : IDisposable
{
    private static readonly ClientId OldSilo = new(7);

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleanspbft-restore-");

    private string Backup => PathOf("backup.pbft");

    private string Data => PathOf("data");

    private LocalOrigin Origin => LocalOrigin.Load(new DirectoryStorage(Data))!;

    public void Dispose() => _root.Delete(recursive: true);

    [Fact]
    public async Task The_first_start_needs_the_old_settings_and_names_them()
    {
        WriteBackup();
        var json = await RecoverAsync("--json").Json();
        var id = json.GetProperty("cluster").GetString();
        Assert.Empty(JsonFields.Problems("cluster recover (local)", json));

        AssertRefused("Set --Pbft:MaxStateMiB=77.", static options => options.MaxStateMiB = 78);
        AssertRefused($"Set --Pbft:RoleAuthority=\"{OldSilo}\".", static options => options.RoleAuthority = "");
        AssertRefused("cannot be lowered", static options => options.Protocol.FormatVersion = 2);

        Assert.Equal(id, $"{Open().Id}");
        Assert.False(File.Exists(Path.Combine(Data, ConfigFolder.RecoveredState)));
        Assert.Equal(id, $"{Open(static options => options.MaxStateMiB = 78).Id}");
        AssertRefused("It cannot change", static options => options.RoleAuthority = "");
    }

    [Fact]
    public async Task With_new_settings_a_lost_authority_is_replaced_but_no_service()
    {
        WriteBackup();
        await RecoverAsync("--new-settings").Says("gets its id at the start");

        AssertRefused("Its services were KeyValueStore/1", static options => options.LedgerMiB = 1);
        var cluster = Open(static options =>
            (options.RoleAuthority, options.Protocol.CheckpointInterval) = ($"{new ClientId(8)}", 100)
        );

        Assert.Equal([new ClientId(8)], cluster.RoleAuthority);
        Assert.Equal(0, cluster.Options.Start.Sequence.Value % 100);
    }

    [Fact]
    public async Task A_backup_of_an_older_version_has_the_older_format_and_is_restored()
    {
        WriteBackup(version: 2);
        await RecoverAsync().Says();

        Assert.StartsWith("OrleansPbft backup 7\n", ReadBackup(), StringComparison.Ordinal);
        Assert.DoesNotContain("\"silo\"", ReadBackup(), StringComparison.Ordinal);
        AssertRefused("does not record their values", static options => options.RoleAuthority = "");
        Assert.Equal(FormatVersions.Newest, Open().Options.FormatVersion);
    }

    [Fact]
    public async Task An_older_backup_with_call_ids_is_restored_only_with_a_word_on_its_silo()
    {
        WriteBackup(version: 2, hasCallIds: true);

        await RecoverAsync().Fails($"begin with: {OldSilo}", ExitCode.Usage);
        Assert.False(Directory.Exists(Data));
        await RecoverAsync("--silo-id", $"{OldSilo}").Says("grains outbox release");

        Assert.Equal($"{OldSilo}", Origin.SiloKeys[1]);
    }

    [Fact]
    public async Task The_silo_keeps_only_a_key_that_it_had_and_damage_to_its_id_is_noticed()
    {
        using var key = KeyFile.LoadOrCreate(PathOf("client.pem"));
        WriteBackup();
        await RecoverAsync("--silo-key", PathOf("client.pem")).Fails($"The silo had the key {OldSilo}", ExitCode.Usage);
        File.WriteAllText(Backup, ReadBackup().Replace($"[\"{OldSilo}", $"[\"{key.ClientId}"), Encoding.Latin1);
        await RecoverAsync().Fails("is not a valid backup");

        WriteBackup(silo: key.ClientId);
        await RecoverAsync("--silo-key", PathOf("client.pem")).Says();

        using var kept = LocalKeys.LoadClient(Data);
        Assert.Equal(key.ClientId, kept.ClientId);
    }

    [Fact]
    public async Task A_folder_with_data_is_never_overwritten()
    {
        WriteBackup();
        Directory.CreateDirectory(ConfigFolder.JournalOf(Data, 0));
        var before = FrozenFiles.Fingerprint(Data);

        await RecoverAsync().Fails("Nothing is overwritten");

        Assert.Equal(before, FrozenFiles.Fingerprint(Data));
    }

    [Fact]
    public async Task The_outbox_is_held_across_restarts_until_it_is_released()
    {
        WriteBackup(hasCallIds: true);
        await RecoverAsync().Says();

        Assert.False(CreateHold().Released.IsCompleted);
        var hold = CreateHold();
        Assert.True(hold.Release());

        Assert.True(hold.Released.IsCompleted);
        Assert.False(CreateHold().Release());

        OutboxHold CreateHold()
        {
            var options = Options.Create(CreateOptions());
            return new(new(LocalKeys.CreateCluster(options.Value), new(""), options, TimeProvider.System), options);
        }
    }

    [Theory]
    [InlineData("--until", "1")]
    [InlineData("--inherit-key", "00000000000000000000000000000007")]
    [InlineData("--", "dotnet")]
    public async Task What_only_members_have_is_refused(string option, string value)
    {
        WriteBackup();

        await RecoverAsync(option, value).Fails("from its --backup alone", ExitCode.Usage);
    }

    [Fact]
    public async Task A_rehearsal_of_grains_asks_for_their_silo()
    {
        WriteBackup(hasCallIds: true);

        await ConsoleRun.OfAsync("cluster", "rehearse", "--backup", Backup).Fails("has grains", ExitCode.Usage);
    }

    [Fact]
    public async Task Each_command_reads_a_pipe_and_notices_where_it_ends()
    {
        WriteBackup();
        var bytes = File.ReadAllBytes(Backup);

        await PipeAsync(bytes, "backup", "verify", "-").Says("The backup is valid");
        await PipeAsync(bytes, "backup", "export", "-", "--out", PathOf("lines")).Says("1 entries");
        await PipeAsync(bytes, "backup", "export", "-", "--out", "-").Fails("standard output", ExitCode.Usage);
        await PipeAsync(bytes[..^5], "cluster", "recover", "--backup", "-", "--out", Data).Fails("is truncated");
        await PipeAsync([.. bytes, 0], "backup", "verify", "-").Fails("has trailing bytes");
        await PipeAsync(bytes, "cluster", "recover", "--backup", "-", "--out", Data).Says("has a new local cluster");

        File.WriteAllText(PathOf("e"), TestMembers.FileOf("e").ToJson());
        var members = File.ReadAllBytes(Path.Combine(Repository.FrozenUnderTest.Last(), "backup.pbft"));
        string[] recover = ["cluster", "recover", "--backup", "-", "--out", PathOf("new")];
        await PipeAsync(members, recover).Fails("Give --member", ExitCode.Usage);
        await PipeAsync(members, [.. recover, "--member", PathOf("e"), "--reset-time", "2020-01-31T12:00Z"])
            .Says("The recovery starts from");
    }

    /// <summary>Runs the console with an input that has neither a length nor a position.</summary>
    private static Task<ConsoleRun> PipeAsync(byte[] bytes, params string[] arguments)
    {
        using var packed = new MemoryStream();
        using (var packer = new GZipStream(packed, CompressionLevel.NoCompression))
            packer.Write(bytes);
        var input = packed.ToArray();
        return ConsoleRun.OfAsync(arguments, TextReader.Null, changeIo: io =>
            io with
            {
                InputBytes = () => new GZipStream(new MemoryStream(input), CompressionMode.Decompress),
            }
        );
    }

    private PbftOptions CreateOptions() =>
        new()
        {
            JournalDirectory = Data,
            Replicas = 1,
            Service = nameof(KeyValueStore),
            RoleAuthority = $"{OldSilo}",
            MaxStateMiB = 77,
        };

    /// <summary>Does what a start does before the replicas run, and checks the replica's state.</summary>
    private EpochContext Open(Action<PbftOptions>? change = null)
    {
        var options = CreateOptions();
        change?.Invoke(options);
        using var provider = new ServiceCollection().AddOptions().BuildServiceProvider();
        var (cluster, services) = (LocalKeys.CreateCluster(options), new AddedServices(provider, []));
        using var journals = new LocalJournals(Options.Create(options), services, NullLogger<LocalJournals>.Instance);
        var journal = journals.Open(cluster, services.ProgramOf(services.Create(cluster)))[new(0)];
        var saved = RecoveredCheckpoints.Read(journal.Records, cluster.Options.Start).Saved!;
        Assert.Equal(cluster.Options.Start, saved.Id);
        Assert.Equal(1, saved.Header.Tables[1].Count);
        return cluster;
    }

    private void AssertRefused(string reason, Action<PbftOptions> change) =>
        Assert.Contains(
            reason,
            Assert.Throws<JournalMismatchException>(() => Open(change)).Message,
            StringComparison.Ordinal
        );

    private void WriteBackup(int version = FormatVersions.Newest, bool hasCallIds = false, ClientId? silo = null)
    {
        var options = CreateOptions();
        (options.JournalDirectory, options.Protocol.FormatVersion) = (PbftOptions.InMemory, version);
        var cluster = LocalKeys.CreateCluster(options);
        var table = new StateTable();
        table.SetHeader(new byte[sizeof(long)]);
        foreach (var key in hasCallIds ? ["~call/a", $"~room/{OldSilo}"] : (string[])["deed"])
            table.Set(Encoding.UTF8.GetBytes(key), [1]);
        var name = hasCallIds ? ExportedEntry.GrainsTable : new KeyValueStore().Name;
        var buffer = new StateBuffer(StateSnapshot.Empty(["", name], new MemoryStateStorage()));
        table.CommitTo(buffer.Tables[1]);
        var settings = ReplicatedState.DigestOf(cluster.Options, cluster.Id);
        var state = buffer.TakeSnapshot(new(cluster.Options.CheckpointInterval), new(1), settings, 1 << 20);
        var unsigned = BackupHead.OfLocalCluster(
            cluster.Membership,
            cluster.Options,
            settings,
            CheckpointCertificate.OfStart(state.Id),
            state.Header,
            cluster.KeyOf(new(0)),
            LocalSilo.Of(LocalSetup.Of(cluster.Service, cluster.RoleAuthority, cluster.Options), [$"{silo ?? OldSilo}"])
        );
        unsigned.State.Signatures["replica-0"] = SigningInput
            .Checkpoint(cluster.Id, new(0), state.Id)
            .Sign(cluster.KeyOf(new(0)));
        BackupFile.Save(Backup, unsigned, state);
    }

    private string ReadBackup() => File.ReadAllText(Backup, Encoding.Latin1);

    private Task<ConsoleRun> RecoverAsync(params string[] options) =>
        ConsoleRun.OfAsync(["cluster", "recover", "--backup", Backup, "--out", Data, .. options]);

    private string PathOf(string name) => Path.Combine(_root.FullName, name);
}
