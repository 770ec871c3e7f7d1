using System.CommandLine;
using System.Globalization;
using OrleansPbft.ClientConsole.Clusters;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft.ClientConsole.Keys;

/// <summary>
/// The command-line options for the first configuration of a new cluster, except its members (the organisations that
/// run the replicas).
/// </summary>
internal sealed class FoundingOptions(Command command)
{
    private const string BuiltInServices = "KeyValueStore";

    private readonly Option<string?> _service = command.AddOption<string?>(
        "--service",
        "names",
        $"The services to replicate, with commas: Grains for your own silo, which 'cluster start' assumes. By default {BuiltInServices}."
    );
    private readonly Option<AccessMode> _access = command.AddOption(
        "--access",
        "Listed|Open",
        "Whether only listed clients are served.",
        AccessMode.Listed
    );
    private readonly Option<string[]> _authority = AddRoleAuthority(command);
    private readonly Option<string[]> _settings = AddSettings(command);

    public Option[] Options => [_service, _access, _authority, _settings];

    public static Option<string[]> AddRoleAuthority(Command command) =>
        command.AddOption<string[]>(
            "--role-authority",
            "id",
            "The id of a client that may give clients names and roles, or several with commas."
        );

    public static Option<string[]> AddSettings(Command command) =>
        command.AddOption<string[]>("--option", "name=value", "An option that all replicas share: LogWindow=512.");

    /// <summary>
    /// Converts the values of --role-authority (the clients that may assign roles to other clients) to a configuration
    /// setting. The result is empty if there are no values.
    /// </summary>
    /// <exception cref="UsageException">A value is empty, or is not a client id.</exception>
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

    /// <summary>Applies assignments such as LogWindow=512 to protocol options.</summary>
    /// <exception cref="UsageException">There is no such option, or the options contradict each other.</exception>
    public static ProtocolOptions Apply(ProtocolOptions options, string[]? settings)
    {
        int[] values = [.. AgreedParameters.ValuesOf(options)];
        foreach (var setting in settings ?? [])
        {
            var words = setting.Split('=');
            var place = AgreedParameters.Names.IndexOf(words[0]);
            if (
                words.Length != 2
                || place < 0
                || !int.TryParse(words[1], NumberStyles.None, CultureInfo.InvariantCulture, out values[place])
            )
            {
                throw new UsageException(
                    $"'{setting}' is not an option of a cluster. Write --option LogWindow=512. The options are {string.Join(", ", AgreedParameters.Names)}."
                );
            }
        }

        var changed = AgreedParameters.OptionsOf(options.Cluster, values);
        return changed.Problems() is { Count: > 0 } problems
            ? throw new UsageException(string.Join(' ', problems))
            : changed;
    }

    /// <summary>Makes a founding document (the cluster's first configuration), which nobody has signed yet.</summary>
    /// <exception cref="UsageException">The arguments do not describe a valid cluster.</exception>
    public static ClusterFile Found(
        MemberFile[] members,
        string service,
        ProtocolOptions options,
        IEnumerable<ListedClient>? clients,
        IEnumerable<KeyValuePair<string, string>> more
    )
    {
        if (Core.FormatVersions.FindUnsupported(options) is { } unsupported)
            throw new UsageException(unsupported);
        try
        {
            var listed = clients is null ? [] : members.Select(static member => member.ToClient()).Concat(clients);
            return ClusterFile.Of(
                ClusterConfiguration.Found(
                    [.. members.Select(static member => member.ToMember())],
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

    /// <summary>Makes the founding document that the command line describes.</summary>
    /// <param name="clients">
    /// The clients on the initial allow-list, besides the members' silos. Null if the silos form one Orleans cluster,
    /// which has no allow-list.
    /// </param>
    /// <param name="services">The default for --service; null for the built-in services.</param>
    public ClusterFile Found(
        ParseResult parse,
        MemberFile[] members,
        ListedClient[]? clients,
        string? services = null,
        ProjectDefaults? defaults = null
    )
    {
        var access = parse.GetValue(_access);
        if (clients is null && parse.Has(_access) && access == AccessMode.Listed)
            throw new UsageException(
                "Only a federation can serve listed clients. Leave out --access, or give --orleans false."
            );
        var options = Apply(
            new() { Cluster = new(1) },
            [.. defaults?.Options ?? [], .. parse.GetValue(_settings) ?? []]
        );
        var authority = parse.GetValue(_authority);
        if (!parse.Has(_authority) && defaults?.RoleAuthorityKey is { } file)
        {
            using var key = KeyFile.LoadOrCreate(file);
            authority = [key.ClientId.ToString()];
        }

        services = parse.GetValue(_service) ?? services;
        return Found(
            members,
            services ?? BuiltInServices,
            options,
            access == AccessMode.Open ? null : clients,
            // The "program" settings name the build that all replicas must run. The console knows them only for the
            // built-in services. For other services, the cluster adopts the build that a quorum of silos reports at
            // start.
            [.. RoleAuthorityOf(authority), .. services is null ? ClusterConfiguration.BuiltInProgram.ToArray() : []]
        );
    }
}
