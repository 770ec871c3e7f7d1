using System.Runtime;
using OrleansPbft.Security;

namespace OrleansPbft.ClientConsole;

/// <summary>
/// Records which methods a command needs, so that .NET compiles them ahead on another core when the command runs again
/// (multicore JIT). .NET ignores a profile of another build.
/// </summary>
/// <remarks>
/// .NET rewrites a profile in place, which is unsafe if several consoles run at once. So each process works on its own
/// copy, and renames the copy at the end.
/// </remarks>
internal sealed class JitProfile : IDisposable
{
    private readonly string _shared;
    private readonly string _copy;

    /// <summary>Replays the command's profile in the folder, and starts to record. Once for each process.</summary>
    public JitProfile(string folder, string command)
    {
        _shared = Path.Combine(folder, $"{command}.jit");
        _copy = Path.Combine(folder, Path.GetRandomFileName());
        IgnoreFileErrors(() =>
        {
            PrivateFiles.CreateDirectory(folder);
            if (File.Exists(_shared))
                File.Copy(_shared, _copy);
            ProfileOptimization.SetProfileRoot(folder);
            ProfileOptimization.StartProfile(Path.GetFileName(_copy));
            File.Delete(_copy); // .NET has read the copy, which a killed process would leave behind
        });
    }

    /// <summary>Saves the new profile.</summary>
    public void Dispose()
    {
        ProfileOptimization.StartProfile(null);
        if (!File.Exists(_copy))
            return; // the folder is read-only, or the machine has only one core
        IgnoreFileErrors(() => File.Move(_copy, _shared, overwrite: true));
        IgnoreFileErrors(() => File.Delete(_copy));
    }

    private static void IgnoreFileErrors(Action action)
    {
        try
        {
            action();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // Without a profile, the command only starts more slowly.
        }
    }
}
