using Microsoft.Extensions.Configuration;

namespace OrleansPbft.Gateway;

/// <summary>What a silo's owner has chosen to open to callers who prove nothing.</summary>
[Flags]
internal enum OpenAccess
{
    None = 0,

    /// <summary>Whoever reaches the client port of a local cluster or an Orleans cluster may use it.</summary>
    ClientPort = 1,

    /// <summary>Every program on the silo's machine is an operator, unless the operators have tokens.</summary>
    HttpApi = 2,

    /// <summary>Orleans' ports need not authenticate callers beyond loopback, and the gateway of <c>PbftHost</c> admits its callers.</summary>
    OrleansPorts = 4,

    All = ClientPort | HttpApi | OrleansPorts,
}

internal static class OpenAccessSetting
{
    /// <summary>What the silo opens to callers without a token (see <c>pbft docs http-security</c>).</summary>
    /// <remarks>Silos of 1.0.0-rc.4 ignore only this section, so the setting can precede a rolling restart.</remarks>
    public const string Key = "Pbft:Client:OpenAccess";

    /// <summary>Reads names that are separated by commas. An empty value opens nothing, and neither does a wrong name.</summary>
    public static OpenAccess Read(IConfiguration configuration, ICollection<string> problems)
    {
        var (open, names) = (OpenAccess.None, Enum.GetNames<OpenAccess>());
        var text = configuration[Key] ?? "";
        foreach (var name in text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            if (names.Contains(name, StringComparer.OrdinalIgnoreCase))
                open |= Enum.Parse<OpenAccess>(name, ignoreCase: true);
            else
                problems.Add($"{Key} ('{name}') must be one of {string.Join(", ", names)}, or several with commas.");
        }

        return open;
    }
}
