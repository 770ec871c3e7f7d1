using System.CommandLine;
using System.Text;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.ClientConsole.Keys;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>Command lines, scripts and files as people type and save them. No test here needs a cluster.</summary>
public sealed class UserInputTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("orleanspbft-input-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("call Bill b Note hello --idd=7", "There is no option --idd=7. Did you mean '--id'?")]
    [InlineData("list --prefix=a", "There is no option --prefix=a.")]
    [InlineData("put k --if-verison=0", "There is no option --if-verison=0. Did you mean '--if-version'?")]
    [InlineData("put -k -- -k", "There is no option -k. If it is a value, write it after --.")]
    [InlineData("list --after --limt", "--after has no value. If --limt is its value, write --after=--limt.")]
    [InlineData("list --after= users/", "--after has no value. Give one, or leave the option out.")]
    [InlineData("call Bill b Note --id: hello world", "--id has no value.")]
    [InlineData("--key= status", "--key has no value.")]
    [InlineData("call Bill b Note hello \u2013id=7", "There is no option \u2013id=7. Did you mean '--id', with two")]
    [InlineData("put k ---if-version=0", "There is no option ---if-version=0. Did you mean '--if-version', with two")]
    [InlineData("get a --timeout 1,5", "--timeout ('1,5') must be a number, such as 1.5.")]
    [InlineData("get a --timeout 5s", "--timeout ('5s') must be a number, such as 1.5.")]
    [InlineData("bench --duration 0,5", "--duration ('0,5') must be a number")]
    [InlineData("keys assemble --access 0", "--access ('0') must be Open or Listed.")]
    [InlineData("keys assemble --access Listed,Open", "--access ('Listed,Open') must be Open or Listed.")]
    [InlineData("cluster recover --reset-time 01/02/2030", "--reset-time ('01/02/2030') must be a time with its")]
    [InlineData("cluster recover --reset-time 2030-01-31T12:00", "--reset-time ('2030-01-31T12:00') must be a time")]
    [InlineData("cluster start --Pbft:Pipeline=1", "There is no option --Pbft:Pipeline=1. Did you mean '--setting ")]
    [InlineData("--key=~/me.pem grains roles show", "--key ('~/me.pem') begins with ~")]
    [InlineData("--config ~", "--config ('~') begins with ~")]
    [InlineData("keys id ~ada/me.pem", "<file> ('~ada/me.pem') begins with ~")]
    [InlineData("keys consent ~/me.pem bank", "<path> ('~/me.pem') begins with ~")]
    [InlineData("keys init --out ~/cluster", "--out ('~/cluster') begins with ~")]
    [InlineData("get a --config ", "--config is empty.")]
    [InlineData("put M\uFFFDller 1", "The argument 'M\uFFFDller' is not UTF-8.")]
    public async Task A_typing_error_is_refused_before_the_command_runs(string line, string problem)
    {
        var run = await ConsoleRun.OfAsync(line.Split(' '));

        Assert.Equal(ExitCode.Usage, run.ExitCode);
        Assert.StartsWith(problem, run.Errors, StringComparison.Ordinal);
        Assert.DoesNotContain("System.", run.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("call Bill b Pay --id 7")]
    [InlineData("grains outcome 7")]
    [InlineData("grains load Bill Pay bills.csv --key-column id")]
    public async Task A_command_about_call_ids_makes_no_key(string line)
    {
        var key = Path.Combine(Path.GetTempPath(), $"{Guid.NewGuid():N}.pem");

        var mistyped = await ConsoleRun.OfAsync([.. line.Split(' '), "--key", key]);
        var missing = await ConsoleRun.OfAsync(line.Split(' '));

        Assert.Equal((ExitCode.Usage, ExitCode.Usage), (mistyped.ExitCode, missing.ExitCode));
        Assert.Contains($"there was no key in {key}", mistyped.Errors, StringComparison.Ordinal);
        Assert.Contains("without --key or --config", missing.Errors, StringComparison.Ordinal);
        Assert.False(File.Exists(key));
    }

    [Theory]
    [InlineData("put", "k", "-")]
    [InlineData("incr", "k", "-5")]
    [InlineData("call", "A", "k", "M", "-.5", "-Infinity", "-1.00:00:00")]
    [InlineData("put", "~/k", "-----BEGIN PUBLIC KEY-----")]
    [InlineData("put", "--", "-k", "--value")]
    [InlineData("put", "--", "--json=", "\u2013json")]
    [InlineData("put", "json", "\u2014Anonymous")]
    [InlineData("get", "k", "--timeout", "1.5")]
    [InlineData("keys", "assemble", "--access", "open")]
    [InlineData("list", "--after=--k")]
    [InlineData("list", "--after=YQ==")]
    [InlineData("list", "--after", "-k")]
    [InlineData("keys", "id", "./~/me.pem")]
    [InlineData("keys", "id", "~me.pem")]
    public void A_value_that_only_resembles_a_typing_error_stays_a_value(params string[] words)
    {
        var root = TestRoot.Create();
        var parse = root.Parse(words, ConsoleProgram.Parser);

        Assert.Empty(parse.Errors);
        Assert.Empty(TypingErrors.Find(parse, words, root));
    }

    [Fact]
    public async Task Each_command_names_a_folder_that_is_given_for_a_file()
    {
        List<string[]> lines = [];
        foreach (var command in TestRoot.Create().Descendants())
        {
            var path = command.GetPath().Split(' ');
            foreach (var option in command.Options.Where(static option => option.HelpName == "file"))
                lines.Add([.. path, option.Name, _directory]);
            if (Array.FindIndex([.. command.Arguments], IsFile) is >= 0 and var index)
                lines.Add([.. path, .. Enumerable.Repeat("x", index), _directory]);
        }

        Assert.InRange(lines.Count, 40, 200);
        foreach (var line in lines)
            Assert.Contains(
                $"must be a file, but {_directory} is a folder.",
                (await ConsoleRun.OfAsync(line)).Errors,
                StringComparison.Ordinal
            );

        static bool IsFile(Argument argument) =>
            argument.ValueType == typeof(FileInfo) || argument.ValueType == typeof(FileInfo[]);
    }

    [Fact]
    public async Task An_error_does_not_grow_with_its_input()
    {
        var word = await RunScriptAsync(new('x', 500_000));
        var words = await RunScriptAsync($"get {string.Join(' ', Enumerable.Range(0, 2000))}");

        Assert.InRange(word.Errors.Length, 1, 2100);
        Assert.EndsWith("xxx'.\n--help lists the commands.\n", word.Errors, StringComparison.Ordinal);
        Assert.Equal(6, words.Errors.Count('\n'));
    }

    [Fact]
    public async Task A_script_ends_at_a_line_that_is_too_long()
    {
        var run = await RunScriptAsync($"# first\n{new string('x', ConsoleIo.MaxLineChars + 1)}\ndocs");

        Assert.Equal(
            new(
                ExitCode.Usage,
                "",
                "Line 2 of standard input is too long. The limit is 1,048,576 characters. The script ends before that line.\n"
            ),
            run
        );
    }

    [Fact]
    public async Task A_script_in_a_code_page_is_refused()
    {
        using var script = InputFile.CreateReader(new MemoryStream(Encoding.Latin1.GetBytes("put Müller 1\n")));

        var run = await ConsoleRun.OfAsync([], script);

        Assert.Equal(ExitCode.Usage, run.ExitCode);
        Assert.Contains("is not UTF-8", run.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_value_is_not_read_from_the_script_itself()
    {
        var run = await RunScriptAsync("put note -\ndocs");

        Assert.Equal(ExitCode.Usage, run.ExitCode);
        Assert.StartsWith("Standard input has the commands", run.Errors, StringComparison.Ordinal);
        Assert.Contains("console", run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16")]
    public async Task A_cluster_is_founded_from_files_as_Windows_saves_them(string encoding)
    {
        var (member, cluster, client) = (await MakeMemberAsync(), PathOf("cluster.json"), PathOf("shop.txt"));
        var made = await ConsoleRun.OfAsync("keys", "client", "--name", "shop", "--out", PathOf("shop"), "--json");
        var line = made.Json.GetProperty("line").GetString()!;
        Save(member, File.ReadAllText(member));
        Save(client, line + "\n");

        var run = await ConsoleRun.OfAsync("keys", "assemble", member, "--client", client, "--out", cluster);
        Assert.Equal((ExitCode.Done, ""), (run.ExitCode, run.Errors));
        Save(cluster, File.ReadAllText(cluster));
        await ConsoleRun.OfAsync("keys", "sign", cluster, "--folder", PathOf("ada"));
        var response = (await ClusterInfo.LoadAsync(cluster, TestContext.Current.CancellationToken)).ToJson();
        Save(cluster, response);

        var loaded = await ClusterInfo.LoadAsync(cluster, TestContext.Current.CancellationToken);
        Assert.Equal(response, loaded.ToJson());
        Assert.Contains(loaded.Configuration!.Clients, static listed => listed.Name == "shop");
        Assert.Equal(line, PastedLine.Read($"\uFEFF{line}\r"));
        Assert.Contains(
            "Give the cluster.json from a member's or a client's folder",
            (
                await ConsoleRun.OfAsync("keys", "client", "--name", "b", "--out", PathOf("b"), "--cluster", cluster)
            ).Errors,
            StringComparison.Ordinal
        );

        void Save(string path, string text) =>
            File.WriteAllText(path, text.ReplaceLineEndings("\r\n"), Encoding.GetEncoding(encoding));
    }

    [Fact]
    public async Task A_document_with_which_no_silo_could_start_is_neither_assembled_nor_signed()
    {
        const string Problem = "Service ('grains') must be one of Grains, KeyValueStore";
        var (member, cluster) = (await MakeMemberAsync(), PathOf("cluster.json"));

        var assembled = await ConsoleRun.OfAsync("keys", "assemble", member, "--service", "grains", "--out", cluster);
        Assert.False(File.Exists(cluster));
        FoundingOptions.Found([MemberFile.Load(member)], "grains", new() { Cluster = new(1) }, null, []).Save(cluster);
        var signed = await ConsoleRun.OfAsync("keys", "sign", cluster, "--folder", PathOf("ada"));

        Assert.StartsWith(Problem, assembled.Errors, StringComparison.Ordinal);
        Assert.Contains(Problem, signed.Errors, StringComparison.Ordinal);
        Assert.Empty(ClusterFile.Load(cluster, allowsUnsigned: true).Signatures);
    }

    [Theory]
    [InlineData("""{ "Pbft": { "JournalDirectory": "C:\pbft" } }""", "'p' is an invalid escapable character")]
    [InlineData("""{ "Urls": "a", "urls": "b" }""", "duplicate key")]
    public async Task Malformed_settings_are_refused_with_the_cause(string json, string cause)
    {
        await MakeMemberAsync();
        var settings = Path.Combine(PathOf("ada"), ConfigFolder.Settings);
        await File.WriteAllTextAsync(settings, json, TestContext.Current.CancellationToken);

        var run = await ConsoleRun.OfAsync("backup", "--folder", PathOf("ada"), "--out", PathOf("backup"));

        Assert.StartsWith($"{settings} has no valid settings.", run.Errors, StringComparison.Ordinal);
        Assert.Contains(cause, run.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("keys assemble FILE", "is too long to be a member's file")]
    [InlineData("keys show FILE", "is not a cluster file")]
    [InlineData("keys member --name a --address a:1 --admin-key FILE", "is too long to be a key")]
    [InlineData("ledger verify FILE --cluster FILE", "is not a cluster file")]
    [InlineData("backup verify FILE --cluster FILE", "is not a cluster file")]
    public async Task A_large_file_of_another_kind_is_refused_by_name(string line, string problem)
    {
        var file = PathOf("export.json");
        await File.WriteAllTextAsync(file, new string('[', 2 << 20), TestContext.Current.CancellationToken);

        var run = await ConsoleRun.OfAsync([.. line.Split(' ').Select(word => word == "FILE" ? file : word)]);

        Assert.StartsWith($"{file} {problem}", run.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public void A_program_makes_no_key_in_a_folder_that_is_named_like_the_home_folder()
    {
        Assert.Throws<ArgumentException>(static () => KeyFile.LoadOrCreate("~/me.pem"));
        Assert.StartsWith(
            "Folder ('~/shop') begins with ~",
            Assert.Single(new PbftClientOptions { Folder = "~/shop" }.Problems()),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void The_lines_of_a_receipt_are_counted_before_they_are_split() =>
        Assert.Equal(
            "It has more than 256 lines.",
            Assert
                .Throws<InvalidDataException>(static () =>
                    Receipt.Parse($"c2sp.org/tlog-proof@v1{new string('\n', 256)}x")
                )
                .Message
        );

    private static Task<ConsoleRun> RunScriptAsync(string script) => ConsoleRun.OfAsync([], new StringReader(script));

    private string PathOf(string name) => Path.Combine(_directory, name);

    private async Task<string> MakeMemberAsync()
    {
        await ConsoleRun.OfAsync("keys", "member", "--name", "ada", "--address", "a:1", "--out", PathOf("ada"));
        return Path.Combine(PathOf("ada"), ConfigFolder.Member);
    }
}
