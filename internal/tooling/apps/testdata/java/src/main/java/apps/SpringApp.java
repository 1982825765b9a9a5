package apps;

import static apps.Driver.expect;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import jakarta.servlet.Filter;
import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpSession;
import java.io.IOException;
import java.net.CookieHandler;
import java.net.CookieManager;
import java.net.URI;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.Order;
import org.springframework.session.data.redis.RedisIndexedSessionRepository;
import org.springframework.session.events.SessionDeletedEvent;
import org.springframework.session.events.SessionExpiredEvent;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** A web program with indexed sessions and a cache, which also plays its own visitors. */
@SpringBootApplication
@EnableCaching
@RestController
class SpringApp {
  private static final BlockingQueue<String> EVENTS = new LinkedBlockingQueue<>();
  private static ApplicationContext context;
  private static volatile Exception failure;

  public static void main(String[] args) throws Exception {
    if (Driver.SENTINELS.isEmpty()) {
      System.setProperty("spring.data.redis.url", Driver.URL);
    } else {
      System.setProperty("spring.data.redis.sentinel.master", "mymaster");
      System.setProperty("spring.data.redis.sentinel.nodes", String.join(",", Driver.SENTINELS));
    }
    context = SpringApplication.run(SpringApp.class);
    Driver.run(args, SpringApp::scenario, SpringApp::job);
  }

  /** Keeps the cause of a failed request, which may also arise while the session is saved. */
  @Bean
  @Order(Ordered.HIGHEST_PRECEDENCE)
  static Filter recordFailure() {
    return (request, response, chain) -> {
      try {
        chain.doFilter(request, response);
      } catch (ServletException | RuntimeException error) {
        failure = error;
        throw error;
      }
    };
  }

  @GetMapping("/login")
  public void login(HttpSession session, String user) {
    session.setAttribute(PRINCIPAL_NAME_INDEX_NAME, user);
  }

  @GetMapping("/leave")
  public String leave(HttpSession session) {
    session.setMaxInactiveInterval(1);
    return (String) session.getAttribute(PRINCIPAL_NAME_INDEX_NAME);
  }

  @GetMapping("/logout")
  public void logout(HttpSession session) {
    session.invalidate();
  }

  @GetMapping("/page")
  @Cacheable(cacheNames = "pages", sync = true)
  public String page(String name) {
    return UUID.randomUUID().toString();
  }

  @EventListener
  public void expired(SessionExpiredEvent event) {
    String user = event.getSession().getAttribute(PRINCIPAL_NAME_INDEX_NAME);
    System.out.println("ran " + user);
    EVENTS.add("expired " + user);
  }

  @EventListener
  public void deleted(SessionDeletedEvent event) {
    EVENTS.add("deleted " + event.getSession().getAttribute(PRINCIPAL_NAME_INDEX_NAME));
  }

  private static String get(String path) throws IOException {
    String port = context.getEnvironment().getProperty("local.server.port");
    try (var body = URI.create("http://127.0.0.1:" + port + path).toURL().openStream()) {
      return new String(body.readAllBytes());
    } catch (IOException error) {
      throw new IOException(error.getMessage(), failure);
    }
  }

  private static int sessionsOf(String user) {
    return context.getBean(RedisIndexedSessionRepository.class).findByPrincipalName(user).size();
  }

  /** Makes a session. The job has run when the event of its expiry arrives. */
  private static void job(String user) throws IOException {
    CookieHandler.setDefault(new CookieManager());
    expect(get("/page?name=" + user), get("/page?name=" + user));
    get("/login?user=" + user);
    expect(sessionsOf(user), 1);
    expect(get("/leave"), user);
  }

  private static void scenario(String secondUrl) throws Exception {
    job("idle");
    expect(EVENTS.poll(90, SECONDS), "expired idle");
    expect(sessionsOf("idle"), 0);

    get("/login?user=active");
    get("/logout");
    expect(EVENTS.poll(90, SECONDS), "deleted active");
    expect(sessionsOf("active"), 0);

    String cached = get("/page?name=home");
    context.getBean(CacheManager.class).getCache("pages").invalidate();
    expect(get("/page?name=home").equals(cached), false);
  }
}
