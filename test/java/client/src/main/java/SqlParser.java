// Prints the version of Druid with which Seata's client parses SQL. Seata loads it in a class loader of its own.
public final class SqlParser {
    public static void main(String[] args) throws Exception {
        var get = Class.forName("org.apache.seata.sqlparser.druid.DruidIsolationClassLoader").getDeclaredMethod("get");
        get.setAccessible(true);
        var version = ((ClassLoader) get.invoke(null)).loadClass("com.alibaba.druid.VERSION");
        System.out.println(version.getMethod("getVersionNumber").invoke(null));
    }
}
