using System.Globalization;
using OrleansPbft.Services;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>The builds of the simulated application. A cluster is founded with version 0.</summary>
internal static class SimulatedProgram
{
    public const string VersionSetting = Setting.Program + "version";

    public static IReadOnlyDictionary<string, string> Of(int version) =>
        version == 0
            ? ClusterConfiguration.BuiltInProgram
            : ClusterConfiguration.BuiltInProgram.Add(VersionSetting, $"{version}");

    public static int VersionOf(ClusterConfiguration epoch) =>
        int.Parse(epoch.Settings.GetValueOrDefault(VersionSetting, "0"), CultureInfo.InvariantCulture);
}
