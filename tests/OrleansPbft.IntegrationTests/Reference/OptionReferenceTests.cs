using System.Reflection;
using System.Text.RegularExpressions;
using OrleansPbft.ClientConsole;
using OrleansPbft.Gateway;
using OrleansPbft.Server;
using OrleansPbft.Server.Tests;
using OrleansPbft.Services;

namespace OrleansPbft.Tests.Reference;

/// <summary>Generates options.md from the default, the summary and the range in the <c>value</c> of each setting.</summary>
public sealed partial class OptionReferenceTests
{
    private const BindingFlags Any =
        BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.Static;

    /// <summary>What a new user needs. All other settings are advanced.</summary>
    private static readonly string[] Common =
    [
        "Urls",
        "Pbft:Replicas",
        "Pbft:JournalDirectory",
        "Pbft:RoleAuthority",
        "Pbft:LedgerMiB",
        "Pbft:MaxStateMiB",
        "Pbft:StateCacheMiB",
        "Pbft:Links:Listen",
        "Pbft:Http:Token",
        "Pbft:Monitoring:Urls",
        "Pbft:FaultInjection:Enabled",
        "Pbft:Client:Endpoint",
    ];

    private static readonly string[] Agreed =
    [
        .. AgreedParameters
            .Names.Concat(["Replicas", "Service", "RoleAuthority"])
            .Select(static name => $"Pbft:{name}"),
    ];

    [Fact]
    public void The_page_is_current()
    {
        var advanced = OptionsTests
            .Settings.Except(Common)
            .ToLookup(
                static key =>
                    Agreed.Contains(key) ? "agreed"
                    : IsTuning(key) ? "tuning"
                    : "other",
                static key => RowOf(key)
            );
        var client = new PbftClientOptions();

        GeneratedPage.AssertCurrent(
            "options",
            new()
            {
                ["common"] = Table(Common.Select(static key => RowOf(key, Agreed.Contains(key) ? " *Agreed*" : ""))),
                ["agreed"] = Table(advanced["agreed"]),
                ["tuning"] = Table(advanced["tuning"]),
                ["other"] = Table(advanced["other"]),
                ["client"] = Table(
                    typeof(PbftClientOptions)
                        .GetProperties()
                        .Select(option => RowOf(option.Name, option, option.GetValue(client)))
                ),
            }
        );
    }

    private static bool IsTuning(string key) =>
        key is "Pbft:ClientTimeout" or "Pbft:SessionKeyLifetime"
        || Find(key).Member.DeclaringType == typeof(ProtocolOptions);

    private static (MemberInfo Member, object? Default) Find(string key) =>
        key switch
        {
            EndpointSettings.UrlsKey => (KeyIn(typeof(EndpointSettings), key), PbftEndpoints.DefaultUrls),
            EndpointSettings.ShutdownTimeoutKey => (
                KeyIn(typeof(EndpointSettings), key),
                EndpointSettings.DefaultShutdownSeconds
            ),
            ConsoleSettings.EndpointKey => (KeyIn(typeof(ConsoleSettings), key), ConsoleSettings.DefaultEndpoint),
            ConsoleSettings.FolderKey or ConsoleSettings.TokenKey => (KeyIn(typeof(ConsoleSettings), key), null),
            OpenAccessSetting.Key => (KeyIn(typeof(OpenAccessSetting), key), null),
            _ => key.Split(':') switch
            {
                [_, "Http", .. var path] => Find(new HttpOptions(), path),
                [_, "Links", .. var path] => Find(new LinksOptions(), path),
                [_, "Silos", .. var path] => Find(new SilosOptions(), path),
                var path => Find(new PbftOptions(), path[1..]),
            },
        };

    private static (MemberInfo Member, object? Default) Find(object owner, string[] path) =>
        owner.GetType().GetProperty(path[0], Any) is not { } property ? Find(((PbftOptions)owner).Protocol, path)
        : path.Length > 1 ? Find(property.GetValue(owner)!, path[1..])
        : (property, property.GetValue(owner));

    private static FieldInfo KeyIn(Type type, string key) =>
        Comments.ConstantsOf(type).Single(field => key.Equals(field.GetRawConstantValue()));

    private static string[] Table(IEnumerable<string> rows) =>
        ["| setting | default | meaning |", "|---|---|---|", .. rows];

    private static string RowOf(string key, string mark = "")
    {
        var (member, byDefault) = Find(key);
        return RowOf(key, member, byDefault, mark);
    }

    private static string RowOf(string key, MemberInfo member, object? byDefault, string mark = "")
    {
        var range = RangeOfValues().Match(Comments.Find(member, "value") ?? "").Groups[1].Value;
        var sentence = range == "" ? "" : $" Allowed: {range}.";
        return $"| `{key}` | {Show(key, byDefault)} | {Comments.SummaryOf(member)}{sentence}{mark} |";
    }

    private static string Show(string key, object? value) =>
        value switch
        {
            bool isOn => isOn ? "true" : "false",
            TimeSpan { TotalHours: >= 1 } time => $"{time.TotalHours} h",
            TimeSpan { TotalSeconds: >= 1 or 0 } time => $"{time.TotalSeconds} s",
            TimeSpan time => $"{time.TotalMilliseconds} ms",
            int bytes when key.EndsWith("Bytes", StringComparison.Ordinal) => bytes >= 1 << 20
                ? $"{bytes / 1048576.0} MiB"
                : $"{bytes / 1024.0} KiB",
            int or double or string => $"{value}",
            _ => "",
        };

    [GeneratedRegex(@"by default; (.+?)\.(?: |$)")]
    private static partial Regex RangeOfValues();
}
