using System.CommandLine;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Routing;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Server;
using OrleansPbft.Server.Tests;
using OrleansPbft.Services;
using OrleansPbft.Tests.Reference;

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
            .. Of("error", ErrorCodes()),
            .. Of("finding", DiagnosisReferenceTests.FindingCodes),
        ];
        return new(lines, StringComparer.Ordinal);
    }

    private static IEnumerable<string> Of(string kind, IEnumerable<string> names) =>
        names.Select(name => $"{kind} {name}");

    /// <summary>The build fails unless these files match the code.</summary>
    private static IEnumerable<string> Members() =>
        ShippedSource
            .Files("src", "PublicAPI.*.txt")
            .GroupBy(Path.GetDirectoryName)
            .Select(static project => project.SelectMany(File.ReadLines).ToHashSet())
            .SelectMany(static lines =>
                lines.Where(line => line is [not ('#' or '*'), ..] && !lines.Contains(Removed + line))
            );

    private static string NameOf(Command command) => $"pbft {command.GetPath()}".TrimEnd();

    private static IEnumerable<string> OptionsOf(Command command) =>
        Of(NameOf(command), command.Options.SelectMany(static option => option.Aliases.Prepend(option.Name)));

    private static async Task<string[]> RoutesAsync() =>
        [
            .. from endpoint in (await ServedApi.OfMemberAsync()).Endpoints
            let path = "/" + Parameter().Replace(endpoint.RoutePattern.RawText!, "{}").Trim('/')
            where !DashboardFile().IsMatch(path)
            from method in endpoint.Metadata.GetMetadata<IHttpMethodMetadata>()?.HttpMethods ?? ["GET"]
            select $"{method} {path}",
            $"GET {MonitoringServer.MetricsPath}", // a server of its own, which MonitoringTests asks
        ];

    private static IEnumerable<string> ErrorCodes() =>
        [
            .. ErrorReferenceTests.HttpCodes,
            .. ShippedSource.CodesIn(ShippedSource.Files("src", "Pbft*Exception.cs")),
            .. ConsoleCodes()
                .Intersect(ShippedSource.CodesIn([.. ShippedSource.Files("src"), .. ShippedSource.Files("client")])),
        ];

    /// <summary>The console's own codes have no table in the source, so they come from the manual.</summary>
    private static IEnumerable<string> ConsoleCodes() =>
        File.ReadLines(Path.Combine(Repository.Root, "docs", "reference", "console.md"))
            .SkipWhile(static line => line != "## Exit codes")
            .SkipWhile(static line => !line.StartsWith("|-", StringComparison.Ordinal))
            .TakeWhile(static line => line.StartsWith('|'))
            .SelectMany(static row => row.Split('|')[3].Split(',', StringSplitOptions.TrimEntries))
            .Select(static code => code.Trim('`'));

    /// <summary>Callers see neither the name nor the constraints of a route's parameter.</summary>
    [GeneratedRegex("{[^}]*}")]
    private static partial Regex Parameter();

    [GeneratedRegex(@"\.(js|css|svg)$")]
    private static partial Regex DashboardFile();
}
