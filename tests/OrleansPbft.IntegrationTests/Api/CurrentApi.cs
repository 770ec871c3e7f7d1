using System.CommandLine;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Routing;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Server;
using OrleansPbft.Server.Tests;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Services;

namespace OrleansPbft.Tests.Api;

/// <summary>Lists what this build offers to programs and scripts. Each line has a kind and a name.</summary>
internal static partial class CurrentApi
{
    private const string Removed = "*REMOVED*";

    public static async Task<SortedSet<string>> ListAsync()
    {
        var root = TestRoot.Create();
        string[] lines =
        [
            .. Of("member", Members()),
            .. Of("command", root.Descendants().Select(NameOf)),
            .. Of("option", root.Descendants().Prepend(root).SelectMany(OptionsOf)),
            .. Of("setting", OptionsTests.Settings),
            .. Of("cluster-option", AgreedParameters.Names),
            .. Of("route", await RoutesAsync()),
            .. Of("built-in-error", BuiltInErrorTexts.ByCode.Keys),
            .. Codes(),
        ];
        return new(lines, StringComparer.Ordinal);
    }

    private static IEnumerable<string> Of(string kind, IEnumerable<string> names) =>
        names.Select(name => $"{kind} {name}");

    /// <summary>The build fails unless these files match the code.</summary>
    private static IEnumerable<string> Members() =>
        Files("src", "PublicAPI.*.txt")
            .GroupBy(Path.GetDirectoryName)
            .Select(static project => project.SelectMany(File.ReadLines).ToHashSet())
            .SelectMany(static lines =>
                lines.Where(line => line is [not ('#' or '*'), ..] && !lines.Contains(Removed + line))
            );

    private static string NameOf(Command command) => $"pbft {command.GetPath()}".TrimEnd();

    private static IEnumerable<string> OptionsOf(Command command) =>
        Of(NameOf(command), command.Options.SelectMany(static option => option.Aliases.Prepend(option.Name)));

    /// <summary>Asks a member of a federation, because it maps the routes of every kind of cluster.</summary>
    private static async Task<string[]> RoutesAsync()
    {
        var folders = Directory.CreateTempSubdirectory("orleanspbft-api-");
        try
        {
            var founded = TestMembers.Found(["a"], addresses: LinkedCluster.FreeAddresses(1));
            await using var silo = await TestSilo.StartMemberAsync(
                MemberFolder.Make(folders, founded, "a"),
                static builder => builder.AddService<KeyValueStore>()
            );
            return
            [
                .. from endpoint in silo.Server.Endpoints.OfType<RouteEndpoint>()
                let path = "/" + Parameter().Replace(endpoint.RoutePattern.RawText!, "{}").Trim('/')
                where !DashboardFile().IsMatch(path)
                from method in endpoint.Metadata.GetMetadata<IHttpMethodMetadata>()?.HttpMethods ?? ["GET"]
                select $"{method} {path}",
                $"GET {MonitoringServer.MetricsPath}", // a server of its own, which MonitoringTests asks
            ];
        }
        finally
        {
            folders.Delete(recursive: true);
        }
    }

    /// <summary>
    /// These codes have no table in the source. So a code counts while the reference lists it, or an exception has it,
    /// and the source has a literal that can produce it.
    /// </summary>
    private static IEnumerable<string> Codes()
    {
        var produced = LiteralsIn([.. Files("src", "*.cs"), .. Files("client", "*.cs")]);
        string[] errors =
        [
            .. CodesIn("errors.md", "HTTP errors", column: 2),
            .. CodesIn("console.md", "Exit codes", column: 3),
            .. LiteralsIn(Files("src", "Pbft*Exception.cs")),
        ];
        var findings = CodesIn("diagnosis.md", "Findings of the doctor", column: 1);
        return [.. Of("error", errors.Intersect(produced)), .. Of("finding", findings.Intersect(produced))];
    }

    private static IEnumerable<string> CodesIn(string page, string heading, int column) =>
        File.ReadLines(Path.Combine(Repository.Root, "docs", "reference", page))
            .SkipWhile(line => line != $"## {heading}")
            .SkipWhile(static line => !line.StartsWith("|-", StringComparison.Ordinal))
            .TakeWhile(static line => line.StartsWith('|'))
            .SelectMany(row => row.Split('|')[column].Split(',', StringSplitOptions.TrimEntries))
            .Select(static code => code.Trim('`'));

    private static HashSet<string> LiteralsIn(IEnumerable<string> files) =>
        [
            .. files
                .SelectMany(File.ReadLines)
                .Where(static line => !line.TrimStart().StartsWith("//", StringComparison.Ordinal))
                .SelectMany(static line => ProducedCode().Matches(line))
                .Select(static literal => literal.Groups[1].Value),
        ];

    private static IEnumerable<string> Files(string folder, string pattern) =>
        Repository.FilesBelow(Path.Combine(Repository.Root, folder), pattern);

    /// <summary>A literal in a pattern or a comparison only reads a code.</summary>
    [GeneratedRegex("""(?<!(?:\bis|\bor|\bnot|\bcase|[=!]=|Code:) )"([a-z][a-z-]*)"(?! =>| or | when )""")]
    private static partial Regex ProducedCode();

    /// <summary>Callers see neither the name nor the constraints of a route's parameter.</summary>
    [GeneratedRegex("{[^}]*}")]
    private static partial Regex Parameter();

    [GeneratedRegex(@"\.(js|css|svg)$")]
    private static partial Regex DashboardFile();
}
