/// <summary>.NET calls this before Main, if DOTNET_STARTUP_HOOKS names this assembly.</summary>
[SuppressMessage("Design", "CA1050", Justification = ".NET looks for this class outside of any namespace.")]
internal static class StartupHook
{
    public static void Initialize() => TestProcess.ServeIfChild();
}
