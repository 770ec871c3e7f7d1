namespace OrleansPbft.Security;

/// <summary>OrleansPbft's folder in the user's state directory, such as ~/.local/state/orleans-pbft.</summary>
internal static class StateFolder
{
    /// <summary>Gets the path of a file or a folder there; null if the user has no such directory.</summary>
    public static string? PathOf(string name, Func<string, string?> environment)
    {
        var folder =
            environment("XDG_STATE_HOME") is { } state && Path.IsPathRooted(state) ? state
            : OperatingSystem.IsWindows() ? Environment.GetFolderPath(Environment.SpecialFolder.LocalApplicationData)
            : environment("HOME") is { } home && Path.IsPathRooted(home) ? Path.Combine(home, ".local", "state")
            : "";
        return folder.Length == 0 ? null : Path.Combine(folder, "orleans-pbft", name);
    }
}
