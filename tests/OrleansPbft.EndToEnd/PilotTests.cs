using System.Globalization;
using System.Net;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>A local cluster becomes a federation, as docs/guides/pilot.md shows it.</summary>
[Trait("Category", "Nightly")]
public sealed class PilotTests : IAsyncDisposable
{
    private static readonly string[] Founders = ["replica-0", "bob", "carol", "dave"]; // the office asks the first
    private static readonly string[] People = ["clerk", "ada", "web"];

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-pilot-");
    private readonly List<ProgramProcess> _members = [];
    private string _target = ""; // the option with which the console finds the cluster
    private int _exports;
    private Uri? _siloOfBob;

    public static TheoryData<string> Harbours => FrozenFiles.Harbours;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private string Gate => PathOf("gate");

    [Fact]
    public async Task A_pilot_of_this_build_keeps_its_data_and_its_people()
    {
        Directory.CreateDirectory(PathOf("callers"));
        await using var pilot = await StartPilotAsync();
        foreach (var person in People)
            await EnrollAsync(person, person == "clerk" ? ["clerk"] : []);
        await CallAsync("clerk", "Office", "office", "SetRate", "EUR", "1");
        await CallAsync("clerk", "Vessel", "anna", "Register", "web@port", "EUR", "1250");
        await CallAsync("web", "Vessel", "anna", "Sell", "ada@port");
        await CallAsync("clerk", "Office", "office", "StartClock");
        await CallAsync("clerk", "Office", "office", "Announce", "first", "[]");

        await MoveAsync(pilot);

        await AssertMovedAsync();
    }

    [Theory, MemberData(nameof(Harbours))]
    public async Task The_directory_of_a_release_keeps_its_data_and_its_people(string release)
    {
        FrozenFiles.Unpack(Path.Combine(release, "local.tar.gz"), _folder.FullName);
        await using var pilot = await StartPilotAsync();

        await MoveAsync(pilot);

        await AssertMovedAsync();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var member in _members)
            await member.DisposeAsync();
        _folder.Delete(recursive: true);
    }

    private static async Task<string> RunAsync(params string[] arguments)
    {
        await using var console = ProgramProcess.Start("Client", arguments);
        Assert.True(await console.ExitAsync() == 0, $"{string.Join(' ', arguments)}: {console.Output}{console.Errors}");
        return console.Output.Trim();
    }

    /// <summary>Lets a silo sign a call with an id. Its key has no role, so the outcome is a failure.</summary>
    private static async Task<HttpStatusCode> SetRateAsync(Uri silo, int rate)
    {
        using var http = new HttpClient { BaseAddress = silo, Timeout = SafetyNet.Limit };
        http.DefaultRequestHeaders.Add("Idempotency-Key", "rate-1");
        using var response = await http.PostAsJsonAsync(
            "/v1/grains/Office/SetRate?key=office",
            new { currency = "USD", rate },
            Cancelled
        );
        return response.StatusCode;
    }

    /// <summary>Starts the local cluster, which answers no request of the outbox until the gate is deleted.</summary>
    private async Task<SiloProcess> StartPilotAsync()
    {
        await File.WriteAllTextAsync(Gate, "", Cancelled);
        using var authority = KeyFile.LoadOrCreate(KeyOf("authority"));
        var pilot = await SiloProcess.StartAsync(
            [
                $"--Pbft:JournalDirectory={PathOf("data")}",
                "--Pbft:Service=Grains,KeyValueStore",
                "--Pbft:LedgerMiB=16",
                "--Pbft:CheckpointInterval=8",
                $"--Pbft:RoleAuthority=domain=port keys={authority.ClientId} roles=clerk",
            ],
            [("HARBOUR_GATE", Gate)],
            "Harbour"
        );
        _target = $"--endpoint={pilot.Address}";
        return pilot;
    }

    private async Task MoveAsync(SiloProcess pilot)
    {
        Assert.Equal(HttpStatusCode.Forbidden, await SetRateAsync(pilot.Address, rate: 3));
        Assert.Matches(@"work is waiting(.|\n)*requests of the outbox.*\s+Office/office", await ExportAsync());
        File.Delete(Gate);
        await UntilAsync(ExportAsync, "No work is waiting.");
        await File.WriteAllTextAsync(
            PathOf("pilot.json"),
            await pilot.Http.GetStringAsync(new Uri("/v1/cluster", UriKind.Relative), Cancelled),
            Cancelled
        );
        pilot.Process.Signal(ProgramProcess.Terminate);
        await pilot.Process.ExitAsync();
        await RunAsync("backup", "verify", PathOf($"{_exports}.pbft"), $"--cluster={PathOf("pilot.json")}");

        var (port, httpPort) = Federation.FreePorts();
        foreach (var (i, name) in Founders.Index())
            await RunAsync(
                "keys",
                "member",
                $"--name={name}",
                $"--address=127.0.0.1:{port + i}",
                $"--http-port={httpPort + i}",
                $"--out={PathOf(name)}"
            );
        var proof = await RunAsync("keys", "consent", KeyOf("authority"), "port", "--authority");
        var report = await RunAsync([
            "cluster",
            "import",
            $"--from={PathOf($"{_exports}.jsonl")}",
            $"--out={PathOf("imported")}",
            "--service=Grains,KeyValueStore",
            $"--role-authority=domain=port member=bob keys={proof} roles=clerk",
            .. Founders.Select(name => $"--member={Path.Combine(PathOf(name), ConfigFolder.Member)}"),
            "--",
            "dotnet",
            ProgramProcess.PathOf("Harbour"),
        ]);
        Assert.Matches(@"Inherited: old keys(.|\n)*clerk@port", report);
        Assert.DoesNotContain("--silo-id", report, StringComparison.Ordinal); // the export names the pilot's silo
        foreach (var name in Founders)
            await RunAsync("keys", "sign", PathOf("imported/cluster.json"), $"--folder={PathOf(name)}");
        foreach (var name in Founders[..^1])
            File.Copy(PathOf("imported/cluster.json"), PathOf($"{name}/cluster.json"));
        _members.AddRange(Founders[..^1].Select(name => ProgramProcess.Start("Harbour", ["--config", PathOf(name)])));
        await RunAsync(
            "keys",
            "client",
            "--name=people",
            $"--cluster={PathOf("bob/cluster.json")}",
            $"--out={PathOf("people")}"
        );
        _target = $"--config={PathOf("people")}";
        _siloOfBob = new($"http://127.0.0.1:{httpPort + 1}");
    }

    private async Task AssertMovedAsync()
    {
        // The names and roles are there before anybody is enrolled again.
        await UntilAsync(() => TryAsync("authority", "grains", "roles", "list"), "ada@port");
        Assert.Matches("clerk@port.*clerk", await AsAsync("authority", "grains", "roles", "list"));
        await AllowAsync("ada");
        await AllowAsync("web");

        // The id was spent under the key of the pilot's silo, for another rate.
        Assert.Equal(HttpStatusCode.Conflict, await SetRateAsync(_siloOfBob!, rate: 4));

        await UntilAsync(() => TryAsync("ada", "grains", "state", "Vessel", "anna"), "EUR");
        var refusal = await TryAsync("web", "grains", "state", "Vessel", "anna");
        Assert.Contains("owner", refusal, StringComparison.Ordinal);
        Assert.DoesNotContain("EUR", refusal, StringComparison.Ordinal);
        var history = await AsAsync("ada", "grains", "history", "Vessel", "anna");
        Assert.Matches("Register.*clerk@port|clerk@port.*Register", history);
        Assert.Contains("Sell", history, StringComparison.Ordinal);
        var ticks = await CountTicksAsync();
        await Poll.UntilNoneAsync(async () => await CountTicksAsync() > ticks ? null : "The reminder does not fire.");

        // The clerk's key has made the subscription, which must go on although that key is still not allowed.
        await EnrollAsync("successor", "clerk");
        await UntilAsync(() => TryAsync("successor", "grains", "find", "Vessel", "Owner", "ada@port"), "anna");
        await CallAsync("successor", "Office", "office", "Announce", "moved", "[]");
        await UntilAsync(() => CallAsync("ada", "Vessel", "anna", "Describe"), "moved");

        await AllowAsync("clerk");
        await CallAsync("clerk", "Office", "office", "SetRate", "EUR", "2");
    }

    private async Task<string> ExportAsync()
    {
        var name = PathOf($"{++_exports}");
        await RunAsync("backup", $"--out={name}.pbft", _target);
        return await RunAsync("backup", "export", $"{name}.pbft", $"--out={name}.jsonl");
    }

    private async Task EnrollAsync(string person, params string[] roles)
    {
        await RunAsync("keys", "id", "--create", KeyOf(person));
        var consent = await RunAsync("keys", "consent", KeyOf(person), $"{person}@port");
        await AsAsync("authority", ["grains", "roles", "set", consent, $"{person}@port", .. roles]);
    }

    private async Task AllowAsync(string person) =>
        await RunAsync(
            "keys",
            "allow",
            await RunAsync("keys", "consent", KeyOf(person), "bob"),
            person,
            $"--config={PathOf("bob")}"
        );

    private async Task<long> CountTicksAsync() =>
        long.Parse(
            (await CallAsync("ada", "Office", "office", "CountTicks")).Split('\n')[0],
            CultureInfo.InvariantCulture
        );

    private static Task UntilAsync(Func<Task<string>> read, string expected) =>
        Poll.UntilNoneAsync(async () =>
            await read() is var text && text.Contains(expected, StringComparison.Ordinal) ? null : text
        );

    private Task<string> CallAsync(string person, params string[] call) => AsAsync(person, ["call", .. call]);

    private Task<string> AsAsync(string person, params string[] command) => RunAsync(LineOf(person, command));

    private async Task<string> TryAsync(string person, params string[] command) =>
        (await Federation.RunAsync(LineOf(person, command))).Output;

    private string[] LineOf(string person, string[] command) =>
        [_target, $"--key={KeyOf(person)}", "--timeout=50", .. command];

    private string KeyOf(string person) => PathOf($"callers/{person}.pem");

    private string PathOf(string name) => Path.Combine(_folder.FullName, name);
}
