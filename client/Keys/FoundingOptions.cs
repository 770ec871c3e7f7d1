using System.CommandLine;
using System.Globalization;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;

namespace OrleansPbft.ClientConsole.Keys;

/// <summary>The options with which the founders of a cluster choose everything but its members.</summary>
/// <param name="defaultServices">Says what the command does without --service; null if it takes the built-in ones.</param>
internal sealed class FoundingOptions(string? defaultServices = null)
{
    private const string BuiltInServices = "KeyValueStore,Counter";

    private readonly Option<string?> _service = new("--service")
    {
        Description =
            "The services to replicate, with commas, as the silos' program has them. "
            + (defaultServices ?? $"By default {BuiltInServices} of the program 'silo'."),
        HelpName = "names",
    };
    private readonly Option<AccessMode> _access = new("--access")
    {
        Description = "Whether only listed clients are served.",
        DefaultValueFactory = static _ => AccessMode.Listed,
    };
    private readonly Option<AuthenticationMode> _authentication = new("--authentication")
    {
        Description = "How replicas authenticate votes and replies.",
        DefaultValueFactory = static _ => AuthenticationMode.Macs,
    };
    private readonly Option<string[]> _authority = RoleAuthorityOption();
    private readonly Option<string[]> _settings = SettingsOption();

    public Option[] Options => [_service, _access, _authentication, _authority, _settings];

    public static Option<string[]> RoleAuthorityOption() =>
        new("--role-authority")
        {
            Description = "The id of a client that may give clients names and roles, or several with commas.",
            HelpName = "id",
        };

    public static Option<string[]> SettingsOption() =>
        new("--option")
        {
            Description = "An option that all replicas share, such as LogWindow=512.",
            HelpName = "name=value",
        };

    /// <summary>Reads the ids of a role authority as a setting; none if there are no values.</summary>
    /// <exception cref="UsageException">A value is empty, or no client id.</exception>
    public static KeyValuePair<string, string>[] RoleAuthorityOf(string[]? values)
    {
        if (values is null or [])
            return [];
        // An unset shell variable must not leave a cluster in which nobody can have a role.
        if (values.Any(string.IsNullOrWhiteSpace))
            throw new UsageException("--role-authority is empty. Give a client id, or leave the option out.");
        return RoleAuthorityList.TryParse(string.Join(',', values), out var ids, out var problem)
            ? [new(Setting.RoleAuthority, RoleAuthorityList.Format(ids.AsSpan()))]
            : throw new UsageException($"--role-authority: {problem}");
    }

    /// <summary>Changes options by texts such as LogWindow=512.</summary>
    /// <exception cref="UsageException">There is no such option, or the options contradict each other.</exception>
    public static ProtocolOptions Apply(ProtocolOptions options, string[]? settings)
    {
        int[] values = [.. ClusterParameters.ValuesOf(options)];
        foreach (var setting in settings ?? [])
        {
            var words = setting.Split('=');
            var place = ClusterParameters.Names.IndexOf(words[0]);
            if (
                words.Length != 2
                || place < 0
                || !int.TryParse(words[1], NumberStyles.None, CultureInfo.InvariantCulture, out values[place])
            )
            {
                throw new UsageException(
                    $"'{setting}' is not an option of a cluster. Write --option LogWindow=512. The options are {string.Join(", ", ClusterParameters.Names)}."
                );
            }
        }

        var changed = ClusterParameters.OptionsOf(options.Cluster, values, options.Authentication);
        return changed.Problems() is { Count: > 0 } problems
            ? throw new UsageException(string.Join(' ', problems))
            : changed;
    }

    /// <summary>Makes a founding document, which nobody has signed yet.</summary>
    /// <exception cref="UsageException">It describes no cluster.</exception>
    public static ClusterFile Found(
        MemberFile[] members,
        string service,
        ProtocolOptions options,
        IEnumerable<ListedClient>? clients,
        IEnumerable<KeyValuePair<string, string>> more
    )
    {
        try
        {
            var listed = clients is null ? [] : members.Select(static one => one.ToClient()).Concat(clients);
            return ClusterFile.Of(
                ClusterConfiguration.Found(
                    [.. members.Select(static one => one.ToMember())],
                    service,
                    options,
                    listed,
                    more
                )
            );
        }
        catch (InvalidDataException wrong)
        {
            throw new UsageException(wrong.Message);
        }
    }

    public void AddTo(Command command)
    {
        foreach (var option in Options)
            command.Add(option);
    }

    /// <summary>Makes the founding document that the command line describes.</summary>
    /// <param name="parse">The command line.</param>
    /// <param name="members">The founders.</param>
    /// <param name="clients">The first clients besides the members' silos, if only listed ones are served. Null for an Orleans cluster, which serves all.</param>
    /// <param name="services">The services unless the command line names some; null for the built-in ones.</param>
    public ClusterFile Found(ParseResult parse, MemberFile[] members, ListedClient[]? clients, string? services = null)
    {
        services = parse.GetValue(_service) ?? services;
        if (
            clients is null
            && parse.GetResult(_access) is { Implicit: false }
            && parse.GetValue(_access) == AccessMode.Listed
        )
            throw new UsageException("Only a federation can serve listed clients. Leave out --access or --orleans.");
        return Found(
            members,
            services ?? BuiltInServices,
            Apply(
                new() { Cluster = new(1), Authentication = parse.GetValue(_authentication) },
                parse.GetValue(_settings)
            ),
            parse.GetValue(_access) == AccessMode.Open ? null : clients,
            // Only the silos know the program of other services, and a quorum of them declares it.
            [
                .. RoleAuthorityOf(parse.GetValue(_authority)),
                .. services is null ? ClusterConfiguration.BuiltInProgram.ToArray() : [],
            ]
        );
    }
}
