namespace OrleansPbft.Client;

/// <summary>The exit codes of a silo's process. The console reads them.</summary>
internal static class SiloExitCode
{
    /// <summary>The silo ran until it was asked to stop.</summary>
    public const int Done = 0;

    /// <summary>The silo could not run, for example because a port is in use or its replica has halted.</summary>
    public const int Failure = 1;

    public const int BadConfiguration = 2;

    /// <summary>The members have agreed on a new build of the application, which must be started instead of this build.</summary>
    public const int Upgrade = 3;
}
